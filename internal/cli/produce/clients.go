package produce

import (
	"context"
	"errors"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/ops/messages"
)

func connect(ctx context.Context, a *app.App, topic string, o options, c *counter) (*messages.Writer, error) {
	tuning, err := a.Tuning(clientfile.Producer)
	if err != nil {
		return nil, err
	}
	limit, missing, err := inspect(ctx, a, topic)
	if err != nil {
		return nil, err
	}
	c.creates = o.create && missing
	opts := slices.Concat(tuning, o.clientOptions(topic, c, a.Timeout))
	return messages.NewWriter(limit, func(more ...kgo.Opt) (*kgo.Client, error) { return a.Client(ctx, append(opts, more...)...) })
}

// inspect returns max.message.bytes of a topic, or 0 if it cannot be seen, and
// whether the topic does not exist yet.
func inspect(parent context.Context, a *app.App, topic string) (limit int, missing bool, err error) {
	adm, err := a.Admin(parent)
	if err != nil {
		return 0, false, err
	}
	defer adm.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	if topics, err := adm.ListTopics(ctx, topic); err == nil && errors.Is(topics[topic].Err, kerr.UnknownTopicOrPartition) {
		return 0, true, nil
	}
	described, _ := adm.DescribeTopicConfigs(ctx, topic) // to write needs no right to see settings
	for _, resource := range described {
		for _, setting := range resource.Configs {
			if n, err := strconv.Atoi(setting.MaybeValue()); err == nil && setting.Key == "max.message.bytes" {
				return n, false, nil
			}
		}
	}
	return 0, false, nil
}
