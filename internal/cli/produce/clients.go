package produce

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/clientfile"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/messages"
	"github.com/tidemark-io/tidemark/internal/text/similar"
)

func connect(ctx context.Context, a *app.App, topic string, o options, c *counter) (*messages.Writer, error) {
	tuning, err := a.Tuning(clientfile.Producer)
	if err != nil {
		return nil, err
	}
	limit, missing, err := inspect(ctx, a, topic, o.create && !o.copies())
	if err != nil {
		return nil, err
	}
	c.creates = o.create && missing
	opts := slices.Concat(tuning, o.clientOptions(topic, c, a.Timeout))
	return messages.NewWriter(limit, func(more ...kgo.Opt) (*kgo.Client, error) { return a.Client(ctx, append(opts, more...)...) })
}

// inspect returns max.message.bytes of a topic, or 0 if it cannot be seen, and
// whether the topic does not exist yet. If the command would create it, a name that looks misspelt gets a note.
func inspect(parent context.Context, a *app.App, topic string, creates bool) (limit int, missing bool, err error) {
	from, err := a.Reader(parent)
	if err != nil {
		return 0, false, err
	}
	defer from.Close()
	ctx, cancel := a.Request(parent)
	defer cancel()
	if reading, err := from.Layout(ctx, []string{topic}); err == nil {
		layout, _ := cover.Seen(reading)
		if t := layout.Topic(topic); t != nil && errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			if creates {
				noteMisspelling(ctx, a, from, topic)
			}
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

// noteMisspelling names a topic that is nearly the new one. It does not refuse, because scripts rely on the creation,
// and it passes over names that differ only in a number, as orders-1 and orders-2 do.
func noteMisspelling(ctx context.Context, a *app.App, from *cluster.Reader, topic string) {
	withoutDigits := func(name string) string { return strings.Join(strings.FieldsFunc(name, unicode.IsDigit), "") }
	known, _ := from.TopicNames(ctx) // without an answer there is no suggestion
	known = slices.DeleteFunc(known, func(name string) bool { return withoutDigits(name) == withoutDigits(topic) })
	if meant := similar.Nearest(topic, known, min(app.SuggestionDistance, len(topic)/3)); meant != "" {
		a.Note("note: there is no topic %s; did you mean %s? With --create=false, none is created", topic, meant)
	}
}
