package consume

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// where is the parsed value of --from. A shift counts back from the end.
type where struct{ moment.Place }

func parseFrom(s string, now time.Time) (where, error) {
	if age, ok := strings.CutPrefix(s, "@-"); ok && strings.ContainsAny(age, "dhms") { // as rpk has it
		s = "@" + age
	}
	p, err := moment.ParsePlace(s, now)
	if p.Kind == moment.Shift && strings.Contains(s, "+") {
		p.Kind = moment.Offset
	}
	return where{p}, err
}

// span is the part of a partition to read: from start up to end, end excluded.
type span struct {
	start, end int64
	held       int64 // offsets from end on that are to be read too, but that an open transaction blocked at the start
}

// limit returns the offset at which a read to the end is complete.
func (s span) limit() int64 { return s.end + s.held }

type partition struct {
	topic string
	id    int32
}

func (p partition) compare(other partition) int {
	return cmp.Or(cmp.Compare(p.topic, other.topic), cmp.Compare(p.id, other.id))
}

// matching returns the topics whose whole names match one of the patterns. As in Kafka's
// consumer, internal topics never do.
func matching(ctx context.Context, brokers *cluster.Reader, patterns []string) ([]string, error) {
	all, err := brokers.TopicNames(ctx)
	if err != nil {
		return nil, app.Explain(err, "", "list topics")
	}
	var out []string
	for _, pattern := range patterns {
		re, err := regexp.Compile(pattern)
		if err != nil {
			return nil, app.Usage("--regex: %v", err).Fix("write .* for any text, as in 'orders-.*'")
		}
		re.Longest()
		found := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return re.FindString(name) != name })
		if len(found) == 0 {
			return nil, noMatch(re, all)
		}
		out = append(out, found...)
	}
	return out, nil
}

// noMatch returns the error for a pattern that matches the whole name of none of the topics.
func noMatch(re *regexp.Regexp, topics []string) error {
	e := app.Failed("no topic matches %s", re)
	for _, name := range slices.Sorted(slices.Values(topics)) {
		if re.FindString(name) != "" {
			return e.Fix("add .* to match the whole name; only a part of %s matches", name)
		}
	}
	return e.Fix("see \"tidemark topic list\"")
}

// spans finds the offsets to start at and the present log ends. It waits up to --timeout for an election. For
// --from -N it waits as long again for open transactions, because their outcome decides which records are the last.
func spans(parent context.Context, a *app.App, brokers *cluster.Reader, topics []string, o options, from where) (out map[partition]span, err error) {
	ctx, cancel := a.Request(parent)
	defer cancel()
	if o.regex {
		if topics, err = matching(ctx, brokers, topics); err != nil {
			return nil, err
		}
	}
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	logs, err := logbounds.Await(ctx, brokers, topics, o.partitions...)
	if err != nil {
		return nil, app.Explain(err, "", "read %s", strings.Join(topics, ", "))
	}
	var times kadm.ListedOffsets
	if from.Kind == moment.Time {
		times = logs.At(ctx, brokers, from.N)
	}
	ends := logs.HighWatermark
	if o.isolation == "read_committed" {
		if from.Kind == moment.Shift && o.readsToEnd(from) && !logs.IsStable(o.partitions...) {
			noteWaiting(a)
			logs.AwaitStable(parent, brokers, a.Timeout, o.partitions...)
		}
		ends = logs.LastStable
	}
	out = map[partition]span{}
	for _, topic := range topics {
		if err := logs.Topics[topic].Err; err != nil {
			return nil, app.SuggestTopic(ctx, brokers, topic, app.Explain(err, "", "read %s", topic))
		}
		ids, err := choose(topic, logs.Topics[topic].Partitions, o.partitions)
		if err != nil {
			return nil, err
		}
		for _, p := range ids {
			first, err := logs.Find(logs.LogStart, topic, p)
			last, lastErr := logs.Find(ends, topic, p)
			at, atErr := kadm.ListedOffset{Offset: -1}, error(nil)
			if from.Kind == moment.Time {
				at, atErr = logs.Find(times, topic, p)
			}
			if err := cmp.Or(err, lastErr, atErr); err != nil {
				return nil, app.Explain(err, "", "read %s-%d", topic, p)
			}
			if err := from.CheckEnd(last.Offset, time.Now()); err != nil {
				return nil, app.Usage("--from in %s-%d: %v", topic, p, err)
			}
			high, _ := logs.Find(logs.HighWatermark, topic, p)
			limit := max(last.Offset, high.Offset)
			s := span{start: from.resolve(first.Offset, last.Offset, limit, at.Offset), end: last.Offset}
			if o.readsToEnd(from) {
				s.held = limit - s.end
			}
			out[partition{topic, p}] = s
		}
	}
	return out, nil
}

// readsToEnd reports whether the command is to print records up to the log end, and then exit.
func (o *options) readsToEnd(from where) bool {
	atEnd := from.Kind == moment.End || from.Kind == moment.Shift && from.N == 0
	return o.exitAtEnd && o.share == "" && (!atEnd || o.group != "")
}

func noteWaiting(a *app.App) {
	a.Note("waiting up to %s for an open transaction", words.Time(a.Timeout))
}

// resolve returns the offset to start at. high is the high watermark, and at is the offset for the given time, -1 if
// there is none. For a shift, keepLast goes on from the first.
func (w where) resolve(first, last, high, at int64) int64 {
	switch w.Kind {
	case moment.End:
		return last
	case moment.Offset:
		return w.N
	case moment.Time:
		if at >= 0 {
			return at
		}
		return high
	}
	return first
}

// choose returns the partitions to read: all, or the given ones if they exist.
func choose(topic string, have, wanted []int32) ([]int32, error) {
	if len(wanted) == 0 {
		return have, nil
	}
	for _, p := range wanted {
		if !slices.Contains(have, p) {
			return nil, app.NoPartition(topic, p, len(have))
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(wanted))), nil
}
