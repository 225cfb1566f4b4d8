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
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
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
	from, err := a.Reader(parent)
	if err != nil {
		return 0, false, err
	}
	defer from.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	if reading, err := from.Layout(ctx, []string{topic}); err == nil {
		layout, _ := reading.Seen()
		if t := layout.Topic(topic); t != nil && errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return 0, true, nil
		}
	}
	// To write needs no right to see settings.
	settings, _ := from.Settings(ctx, cluster.OfTopic(topic))
	for _, s := range settings {
		if n, err := strconv.Atoi(s.Text()); err == nil && s.Name == "max.message.bytes" {
			return n, false, nil
		}
	}
	return 0, false, nil
}
