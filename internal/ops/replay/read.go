package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
)

// build returns a point for each partition of a topic.
func build(ctx context.Context, cl *kgo.Client, topic string, next func(logs *logbounds.Bounds, partition int32) (Offset, error)) (boundary.Boundary, error) {
	b := boundary.Boundary{AtMs: time.Now().UnixMilli()}
	logs, err := logbounds.Read(ctx, cl, topic)
	if err == nil {
		err = logs.Topics[topic].Err
	}
	if err != nil {
		return b, err
	}
	for _, partition := range logs.Topics[topic].Partitions {
		end, err := logs.Find(logs.HighWatermark, topic, partition)
		if err != nil {
			return b, fmt.Errorf("%s/%d: %w", topic, partition, err)
		}
		at, err := next(logs, partition)
		if err != nil {
			return b, fmt.Errorf("%s/%d: %w", topic, partition, err)
		}
		b.Points = append(b.Points, boundary.Point{Topic: topic, TopicID: logs.Topics[topic].ID, Partition: partition, Next: at, LeaderEpoch: end.LeaderEpoch})
	}
	b.Sort()
	return b, nil
}

// End returns the present end of a topic.
func End(ctx context.Context, cl *kgo.Client, topic string) (boundary.Boundary, error) {
	return build(ctx, cl, topic, func(logs *logbounds.Bounds, partition int32) (Offset, error) {
		end, err := logs.Find(logs.LastStable, topic, partition)
		return boundary.At(end.Offset), err
	})
}

// Since returns the position of a time. Where the log begins later, records of that time
// may have been deleted, and the position is absent.
func Since(ctx context.Context, cl *kgo.Client, topic string, ms int64) (boundary.Boundary, error) {
	var times kadm.ListedOffsets
	b, err := build(ctx, cl, topic, func(logs *logbounds.Bounds, partition int32) (Offset, error) {
		if times == nil {
			times = logs.At(ctx, cl, ms)
		}
		at, err := logs.Find(times, topic, partition)
		start, startErr := logs.Find(logs.LogStart, topic, partition)
		if err := cmp.Or(err, startErr); err != nil {
			return Offset{}, err
		}
		switch {
		case at.Offset < 0: // no record is that new
			end, err := logs.Find(logs.LastStable, topic, partition)
			return boundary.At(end.Offset), err
		case at.Offset == start.Offset && start.Offset > 0 && at.Timestamp > ms:
			return Offset{}, nil
		}
		return boundary.At(at.Offset), nil
	})
	b.AtMs = ms
	return b, err
}

// ErrNoCommits means that a group has no commit in a topic.
var ErrNoCommits = errors.New("the group has committed nothing there")

// Committed returns the commits of a group. A partition without one begins at the log start.
func Committed(ctx context.Context, cl *kgo.Client, topic, group string) (boundary.Boundary, error) {
	commits, err := kadm.NewClient(cl).FetchOffsets(ctx, group)
	if err != nil {
		return boundary.Boundary{}, err
	}
	found := false
	commits.Each(func(c kadm.OffsetResponse) { found = found || c.Topic == topic && (c.At >= 0 || c.Err != nil) })
	if !found {
		return boundary.Boundary{}, ErrNoCommits
	}
	return build(ctx, cl, topic, func(logs *logbounds.Bounds, partition int32) (Offset, error) {
		if c, ok := commits.Lookup(topic, partition); ok && (c.At >= 0 || c.Err != nil) {
			return boundary.At(c.At), c.Err
		}
		return logStart(logs, topic, partition)
	})
}

func logStart(logs *logbounds.Bounds, topic string, partition int32) (Offset, error) {
	start, err := logs.Find(logs.LogStart, topic, partition)
	return boundary.At(start.Offset), err
}

// Effects returns where the effects in a source end. If source is a copy of a database,
// the position is that of the copy, even if the original has more effects by now.
func Effects(ctx context.Context, cl *kgo.Client, topic, group string, source survey.EffectSource) (boundary.Boundary, error) {
	logs, err := logbounds.Read(ctx, cl, topic)
	if err != nil {
		return boundary.Boundary{}, err
	}
	var want []kadm.Offset
	for _, partition := range logs.Topics[topic].Partitions {
		want = append(want, kadm.Offset{Topic: topic, Partition: partition, At: -1})
	}
	marks, err := source.Watermarks(ctx, group, want)
	if err != nil {
		return boundary.Boundary{}, err
	}
	return build(ctx, cl, topic, func(logs *logbounds.Bounds, partition int32) (Offset, error) {
		if m, ok := marks.Lookup(topic, partition); ok {
			return boundary.At(m.Offset), m.Err
		}
		return logStart(logs, topic, partition)
	})
}

// Check judges a replay of a topic from a position.
func Check(ctx context.Context, cl *kgo.Client, topic string, b boundary.Boundary) ([]Verdict, error) {
	if !slices.ContainsFunc(b.Points, func(p boundary.Point) bool { return p.Topic == topic }) {
		return nil, errors.New("the position is not one of this topic")
	}
	logs, err := logbounds.Read(ctx, cl, topic)
	if err == nil {
		err = logs.Topics[topic].Err
	}
	if err != nil {
		return nil, err
	}
	adm := kadm.NewClient(cl)
	settings, settingsErr := topicSettings(ctx, adm, topic)
	ask := kadm.OffsetForLeaderEpochRequest{}
	for _, p := range b.Points {
		if p.Topic == topic && p.LeaderEpoch >= 0 && slices.Contains(logs.Topics[topic].Partitions, p.Partition) {
			ask.Add(topic, p.Partition, p.LeaderEpoch)
		}
	}
	var epochs kadm.OffsetsForLeaderEpochs
	if len(ask) > 0 {
		epochs, _ = adm.OffsetForLeaderEpoch(ctx, ask) // Judge reports a missing answer
	}
	var out []Verdict
	for _, p := range points(topic, b, logs.Topics[topic].Partitions) {
		l := settings
		l.TopicID = logs.Topics[topic].ID
		start, startErr := logs.Find(logs.LogStart, topic, p.Partition)
		end, endErr := logs.Find(logs.LastStable, topic, p.Partition)
		if cause := cmp.Or(startErr, endErr, settingsErr); cause != nil {
			l.Problem = cause.Error()
		}
		if startErr == nil {
			l.Start = boundary.At(start.Offset)
		}
		if endErr == nil {
			l.End = boundary.At(end.Offset)
		}
		if e, ok := epochs[topic][p.Partition]; ok && e.Err == nil && e.EndOffset >= 0 {
			l.EpochEnd = boundary.At(e.EndOffset)
		}
		readTime(ctx, cl, p, &l)
		out = append(out, Judge(p, b.AtMs, l, time.Now().UnixMilli()))
	}
	return out, nil
}

// points returns the points of a topic. A partition that was added later begins at 0.
func points(topic string, b boundary.Boundary, partitions []int32) []boundary.Point {
	var out []boundary.Point
	for _, p := range b.Points {
		if p.Topic == topic {
			out = append(out, p)
		}
	}
	for _, partition := range partitions {
		if _, ok := b.Of(topic, partition); !ok {
			out = append(out, boundary.Point{Topic: topic, Partition: partition, Next: boundary.At(0), LeaderEpoch: -1})
		}
	}
	slices.SortFunc(out, func(x, y boundary.Point) int { return cmp.Compare(x.Partition, y.Partition) })
	return out
}

func topicSettings(ctx context.Context, adm *kadm.Client, topic string) (Log, error) {
	var l Log
	found, err := adm.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return l, err
	}
	r, err := found.On(topic, nil)
	if err = cmp.Or(err, r.Err); err != nil {
		return l, err
	}
	for _, c := range r.Configs {
		value := c.MaybeValue()
		n, notNumber := strconv.ParseInt(value, 10, 64)
		switch {
		case c.Key == "cleanup.policy":
			l.Cleanup = value
		case notNumber != nil:
		case c.Key == "retention.ms":
			l.RetentionMs = boundary.At(n)
		case c.Key == "delete.retention.ms":
			l.DeleteRetentionMs = boundary.At(n)
		}
	}
	return l, nil
}

// readTime sets the timestamp of the first record after the position.
func readTime(ctx context.Context, cl *kgo.Client, p boundary.Point, l *Log) {
	at, ok := p.Next.Get()
	end, known := l.End.Get()
	if !ok || !known || at >= end {
		return
	}
	r, err := survey.Record(ctx, cl, p.Topic, p.Partition, at)
	switch {
	case err == nil:
		l.RecordMs = boundary.At(r.Timestamp.UnixMilli())
	case !errors.Is(err, survey.ErrNoRecord):
		l.Problem = cmp.Or(l.Problem, "timestamp of the record there: "+err.Error())
	}
}
