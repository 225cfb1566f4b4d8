package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
)

// This file lets a mirror follow the log start offset of its source. No broker can tell whether retention, an intended
// DeleteRecords or a mistake has moved that offset, and a second site is there to survive mistakes. So a Runner deletes
// records only in two cases: the operator has chosen the topic for it, or the topic is a repartition topic of Kafka
// Streams and every group has finished the records.

// startLimit returns the offset below which a partition may lose the records that its source no longer has.
type startLimit func(at cluster.TopicPartition) int64

// finishedBelow returns the lowest committed offset of all groups in a partition at the source, or 0 if none has one.
func finishedBelow(groups []Group, at cluster.TopicPartition) int64 {
	var offsets []int64
	for _, g := range groups {
		i := slices.IndexFunc(g.Source.Commits, func(c cluster.Commit) bool { return c.TopicPartition == at })
		if i >= 0 {
			offsets = append(offsets, g.Source.Commits[i].Offset)
		}
	}
	if len(offsets) == 0 {
		return 0
	}
	return slices.Min(offsets)
}

// startLimitOf returns nil for a mirror that keeps its records whatever the source deletes. allGroupsRead is false if
// groups may lack a group that reads the topic.
func startLimitOf(t Topic, chosen bool, groups []Group, allGroupsRead bool) startLimit {
	switch {
	case chosen:
		return func(cluster.TopicPartition) int64 { return math.MaxInt64 }
	case dependents.IsRepartitionTopic(t.Name) && allGroupsRead:
		return func(at cluster.TopicPartition) int64 { return finishedBelow(groups, at) }
	}
	return nil
}

// dueStarts returns the new log start offsets of a mirror. A partition gets one only while its leader knows that the
// source continues its log. Otherwise the copy may have the only records that the source has lost.
func dueStarts(t Topic, limit startLimit) kadm.Offsets {
	starts := kadm.Offsets{}
	for _, p := range t.Partitions {
		r := p.Report
		if r == nil || r.Hold != "" || !r.Compared || r.Link != mirroring.LinkUp {
			continue
		}
		if start := min(r.SourceStart, r.LastStable, limit(p.TopicPartition)); start > r.Start {
			starts.AddOffset(t.Name, p.Partition, start, -1)
		}
	}
	return starts
}

// maySkip reports whether some partitions of a mirror are held as GONE, and a skip passes only records below the limit.
func maySkip(t Topic, limit startLimit, notes Notes) bool {
	unknown := func(p Partition) bool {
		note, noted := notes.Progress[p.TopicPartition]
		return p.Report == nil || !noted || note.SourceLostRecords
	}
	if t.Mirror.State != mirroring.Following || len(Unheard(t)) > 0 || slices.ContainsFunc(t.Partitions, unknown) {
		return false
	}
	skips := Skips(t)
	passesTooMuch := func(s Skipped) bool {
		return limit(cluster.TopicPartition{Topic: s.Topic, Partition: s.Partition}) < s.SourceStart
	}
	return len(skips) > 0 && !slices.ContainsFunc(skips, passesTooMuch)
}

// followStart deletes the records of a mirror that its source no longer has, as far as a limit allows.
func (c *round) followStart(ctx context.Context, t Topic, limit startLimit, notes Notes) {
	if maySkip(t, limit, notes) && c.changeState(ctx, t, mirroring.Starting) {
		for _, s := range Skips(t) {
			c.Done = append(c.Done, fmt.Sprintf("%s/%d: the source has deleted the offsets %d to %d before they were copied, and "+
				"the copy continues after them", s.Topic, s.Partition, s.End, s.SourceStart-1))
		}
		return
	}
	starts := dueStarts(t, limit)
	if len(starts) == 0 || !valuesOf(c.ours[t.Name]).deletes() { // brokers refuse DeleteRecords for cleanup.policy=compact
		return
	}
	// DeleteRecords names no topic id, and the topic may have been promoted or created again since the round began.
	now, _, err := readSettings(ctx, c.Here, []string{t.Name})
	if c.failed(err) || len(now) != 1 || now[0].ID != t.ID || now[0].Mirror != t.Mirror {
		return
	}
	answers, err := kadm.NewClient(c.Here.Client()).DeleteRecords(ctx, starts)
	err = cmp.Or(err, answers.Error())
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		c.Remarks = append(c.Remarks, t.Name+": it keeps the records that the source has deleted, because your user here lacks Delete on it")
		return
	}
	c.failed(cluster.Failed(err, "delete the records of %s that the source no longer has", t.Name))
}
