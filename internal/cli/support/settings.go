package support

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

type setting struct {
	Value  string `json:"value"`
	Source string `json:"source"`
}

// withoutSecrets returns settings by name, with "(secret)" for each value that is or may be one. Brokers mark
// passwords, but not the address of a web service, which may have a key in any of its parts.
func withoutSecrets(all []cluster.Setting) map[string]setting {
	out := map[string]setting{}
	for _, s := range all {
		value := strings.ToLower(s.Text())
		web := strings.Contains(value, "http://") || strings.Contains(value, "https://")
		s.Sensitive = s.Sensitive || s.Value != nil && (web || clientfile.Secret(s.Name, value))
		out[s.Name] = setting{s.Text(), s.Layer()}
	}
	return out
}

// topicSettings adds the settings that topics have of their own. The others are in those of the brokers.
func (s state) topicSettings(ctx context.Context) {
	own := map[string]map[string]setting{}
	names, err := s.from.TopicNames(ctx)
	for topic, all := range seen(s.b, s.from.TopicSettings(ctx, names)) {
		own[topic] = withoutSecrets(slices.DeleteFunc(all, func(s cluster.Setting) bool { return s.Layer() != "topic" }))
	}
	addJSON(s.b, "settings/topics.json", own, err)
}

func brokerName(broker cluster.Broker) string { return "broker-" + strconv.Itoa(int(broker.ID)) }

// brokerSettings adds the settings of a broker, and returns the admin listener that they name. That is the zero value
// if it cannot be reached, or is among named.
func (s state) brokerSettings(ctx context.Context, broker cluster.Broker, named []node) node {
	all, err := s.from.Settings(ctx, admin.OfBroker(strconv.Itoa(int(broker.ID))))
	addJSON(s.b, "settings/"+brokerName(broker)+".json", withoutSecrets(all), err)
	what := "the metrics and profiles of " + brokerName(broker)
	if err != nil {
		s.b.lacks(notRead(what, "its settings, which name its admin listener, were not read; name that with --admin"))
		return node{}
	}
	values := map[string]string{}
	for _, setting := range all {
		if setting.Value != nil {
			values[setting.Name] = *setting.Value
		}
	}
	n, err := nodeOf(broker, values, isThisMachine(ctx, broker.Host))
	if err != nil {
		s.b.lacks(notRead(what, err.Error()))
	}
	if slices.ContainsFunc(named, func(other node) bool { return other.url == n.url }) {
		return node{}
	}
	return n
}
