package moves

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// throttles returns the settings that slow a wave down (KIP-73). Any old replica may come to lead,
// so all are throttled as leaders.
func throttles(wave []balance.Move, up []int32, bytesPerSecond int64) (all []staged.Setting) {
	leaders, followers, brokers := map[string][]string{}, map[string][]string{}, map[int32]bool{}
	for _, m := range wave {
		adding := m.Adding()
		if len(adding) == 0 {
			continue
		}
		for _, id := range slices.Concat(m.From, adding) {
			side := leaders
			if brokers[id] = true; slices.Contains(adding, id) {
				side = followers
			}
			side[m.Topic] = append(side[m.Topic], fmt.Sprintf("%d:%d", m.Partition, id))
		}
	}
	rate := new(strconv.FormatInt(bytesPerSecond, 10))
	for _, id := range up {
		if brokers[id] {
			all = append(all,
				staged.Setting{Of: staged.OfBroker(id), Key: "leader.replication.throttled.rate", Value: rate},
				staged.Setting{Of: staged.OfBroker(id), Key: "follower.replication.throttled.rate", Value: rate})
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(leaders)) {
		all = append(all,
			staged.Setting{Of: cluster.OfTopic(topic), Key: "leader.replication.throttled.replicas", Value: new(strings.Join(leaders[topic], ","))},
			staged.Setting{Of: cluster.OfTopic(topic), Key: "follower.replication.throttled.replicas", Value: new(strings.Join(followers[topic], ","))})
	}
	return all
}

// own returns the value that a resource has itself, or nil if it inherits the setting.
func own(of cluster.Resource, key string, all []cluster.Setting) *string {
	layer := "topic"
	switch {
	case of.Type == kmsg.ConfigResourceTypeBroker && of.Name == "":
		layer = "cluster"
	case of.Type == kmsg.ConfigResourceTypeBroker:
		layer = "broker"
	}
	if i := slices.IndexFunc(all, func(s cluster.Setting) bool { return s.Name == key && s.Layer() == layer }); i >= 0 {
		return all[i].Value
	}
	return nil
}

// byResource returns settings in groups of one resource each. Those of a resource must be neighbours.
func byResource(settings []staged.Setting) (groups [][]staged.Setting) {
	for i, s := range settings {
		if i == 0 || s.Of != settings[i-1].Of {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], s)
	}
	return groups
}

// present reads the values that settings are about to replace. It leaves out those that are saved
// already: they may have the tool's own values by now.
func present(ctx context.Context, t loop.Tools, settings, saved []staged.Setting) (old []staged.Setting, err error) {
	settings = slices.DeleteFunc(slices.Clone(settings), func(s staged.Setting) bool {
		return slices.ContainsFunc(saved, func(was staged.Setting) bool { return was.Of == s.Of && was.Key == s.Key })
	})
	for _, group := range byResource(settings) {
		var keys []string
		for _, s := range group {
			keys = append(keys, s.Key)
		}
		one, cancel := context.WithTimeout(ctx, t.Timeout)
		all, err := t.Cluster.Settings(one, group[0].Of, keys...)
		if cancel(); err != nil {
			return nil, err
		}
		for _, s := range group {
			old = append(old, staged.Setting{Of: s.Of, Key: s.Key, Value: own(s.Of, s.Key, all)})
		}
	}
	return old, nil
}

// Configure makes settings. Only a broker itself takes its own, so those of brokers that are down
// are returned. A topic that has been deleted needs none.
func Configure(ctx context.Context, t loop.Tools, settings []staged.Setting, up []int32) (left []staged.Setting, err error) {
	for _, group := range byResource(settings) {
		of := group[0].Of
		if of.Type == kmsg.ConfigResourceTypeBroker && of.Name != "" && !slices.ContainsFunc(up, func(id int32) bool { return staged.OfBroker(id) == of }) {
			left = append(left, group...)
			continue
		}
		c := cluster.Change{Set: map[string]string{}}
		for _, s := range group {
			if s.Value == nil {
				c.Unset = append(c.Unset, s.Key)
			} else {
				c.Set[s.Key] = *s.Value
			}
		}
		one, cancel := context.WithTimeout(ctx, t.Timeout)
		err := t.Cluster.Alter(one, of, c, false)
		if cancel(); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return nil, err
		}
	}
	return left, nil
}
