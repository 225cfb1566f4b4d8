package consume

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/moment"
)

// where is the parsed value of --from.
type where struct {
	kind string // start, end, offset, last, time
	n    int64  // offset, count, or milliseconds
}

func parseFrom(s string, now time.Time) (where, error) {
	s = strings.TrimSpace(s)
	switch s {
	case "start", "beginning", "earliest":
		return where{kind: "start"}, nil
	case "end", "latest":
		return where{kind: "end"}, nil
	}
	if ms, ok := strings.CutPrefix(s, "@"); ok {
		t, err := moment.Parse(ms, now)
		if err != nil {
			return where{}, err
		}
		return where{kind: "time", n: t.UnixMilli()}, nil
	}
	if n, err := strconv.ParseInt(s, 10, 64); err == nil {
		if n < 0 || strings.HasPrefix(s, "-") {
			return where{kind: "last", n: -n}, nil
		}
		return where{kind: "offset", n: n}, nil
	}
	t, err := moment.Parse(s, now)
	if err != nil {
		return where{}, errors.New("write start, end, an offset, -N, or a time (RFC 3339, @MILLISECONDS, or an age such as 90m)")
	}
	return where{kind: "time", n: t.UnixMilli()}, nil
}

// span is the part of a partition to read: from start up to end, end excluded.
type span struct{ start, end int64 }

type partition struct {
	topic string
	id    int32
}

// matching returns the topics whose whole names match one of the patterns. As in Kafka's
// consumer, internal topics never do.
func matching(ctx context.Context, adm *app.Admin, patterns []string) ([]string, error) {
	all, err := adm.ListTopics(ctx)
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
		found := slices.DeleteFunc(all.Names(), func(name string) bool { return re.FindString(name) != name })
		if len(found) == 0 {
			return nil, app.Failed("no topic matches %s", pattern).Fix("the whole name must match, as in 'orders-.*'; see \"tidemark topic list\"")
		}
		out = append(out, found...)
	}
	return out, nil
}

// spans finds the offsets to start at and the present log ends.
func spans(ctx context.Context, adm *app.Admin, topics []string, o options, from where) (out map[partition]span, err error) {
	if o.regex {
		if topics, err = matching(ctx, adm, topics); err != nil {
			return nil, err
		}
	}
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	logs, err := logbounds.Read(ctx, adm.Raw, topics...)
	if err != nil {
		return nil, app.Explain(err, "", "read %s", strings.Join(topics, ", "))
	}
	ends := logs.HighWatermark
	if o.isolation == "read_committed" {
		ends = logs.LastStable
	}
	var times kadm.ListedOffsets
	if from.kind == "time" {
		times = logs.At(ctx, adm.Raw, from.n)
	}
	out = map[partition]span{}
	for _, topic := range topics {
		if err := logs.Topics[topic].Err; err != nil {
			return nil, adm.SuggestTopic(ctx, topic, app.Explain(err, "", "read %s", topic))
		}
		ids, err := choose(topic, logs.Topics[topic].Partitions, o.partitions)
		if err != nil {
			return nil, err
		}
		for _, p := range ids {
			first, err := logs.Find(logs.LogStart, topic, p)
			last, lastErr := logs.Find(ends, topic, p)
			at, atErr := kadm.ListedOffset{Offset: -1}, error(nil)
			if from.kind == "time" {
				at, atErr = logs.Find(times, topic, p)
			}
			if err := cmp.Or(err, lastErr, atErr); err != nil {
				return nil, app.Explain(err, "", "read %s-%d", topic, p)
			}
			out[partition{topic, p}] = span{start: from.resolve(first.Offset, last.Offset, at.Offset), end: last.Offset}
		}
	}
	return out, nil
}

// resolve returns the offset to start at. at is the offset for the given time, -1 if
// there is none.
func (w where) resolve(first, last, at int64) int64 {
	switch w.kind {
	case "end":
		return last
	case "offset":
		return w.n
	case "last":
		return max(first, last-w.n)
	case "time":
		if at >= 0 {
			return at
		}
		return last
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
