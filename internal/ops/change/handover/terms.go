package handover

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
)

// names returns what messages call the cluster that is left, and the one that takes over.
func (h *Engine) names() (left, target string) {
	if h.toSource() {
		return "this cluster", h.pair.Name
	}
	return h.pair.Name, "this cluster"
}

// readTerms compares the settings and the log starts of both clusters, in a reading that has all its logs.
func (h *Engine) readTerms(ctx context.Context, r *staged.HandoverReading) {
	ctx, cancel := context.WithTimeout(ctx, 4*h.t.Timeout)
	defer cancel()
	topics := h.plan.Handover.Names()
	lefts, gaps := cover.Seen(mirror.ReadTerms(ctx, h.t.Source, topics))
	targets, unread := cover.Seen(mirror.ReadTerms(ctx, h.t.Cluster, topics))
	if len(gaps)+len(unread) > 0 {
		r.Gaps = append(append(r.Gaps, mirror.AtSource(gaps)...), unread...)
		return
	}
	if h.toSource() {
		lefts, targets = targets, lefts
	}
	left, target := h.names()
	for _, topic := range topics {
		for _, m := range lefts[topic].Mismatches(targets[topic]) {
			r.Differences = append(r.Differences, fmt.Sprintf("SETTINGS: %s has %s=%s in %s, and %s in %s. Make them the same",
				topic, m.Name, m.Left, left, m.Target, target))
		}
		sinceMs, known := lefts[topic].KeepsSinceMs(time.Now().UnixMilli())
		if !known {
			continue
		}
		if err := h.readRetained(ctx, r, topic, sinceMs); err != nil {
			r.Gaps = append(r.Gaps, cluster.GapOf("the oldest records of "+topic+" in "+left, err))
		}
		if err := h.readErased(ctx, r, topic, sinceMs); err != nil {
			r.Gaps = append(r.Gaps, cluster.GapOf("the oldest records of "+topic+" in "+target, err))
		}
	}
}

// readRetained sets Retained in those logs of a topic that begin later in the cluster that takes over.
func (h *Engine) readRetained(ctx context.Context, r *staged.HandoverReading, topic string, sinceMs int64) error {
	firstSince := firstOffsets(ctx, h.sides().Source, topic, sinceMs)
	for i, l := range r.Logs {
		if l.At.Topic != topic || l.Kept <= l.Start {
			continue
		}
		first, err := firstSince(l.At.Partition)
		if err != nil {
			return err
		}
		r.Logs[i].Retained = first
	}
	return nil
}

// readErased finds records in the cluster that takes over that somebody has deleted from the other before their time.
// Those of a repartition topic do no harm: their group has passed them, and deletes them again.
func (h *Engine) readErased(ctx context.Context, r *staged.HandoverReading, topic string, sinceMs int64) error {
	if dependents.IsRepartitionTopic(topic) {
		return nil
	}
	firstSince := firstOffsets(ctx, h.sides().Here, topic, sinceMs)
	var commands []string
	for _, l := range r.Logs {
		if l.At.Topic != topic || l.Kept >= l.Start {
			continue
		}
		first, err := firstSince(l.At.Partition)
		if err != nil {
			return err
		}
		start, err := h.translate(ctx, l, l.Start)
		if err != nil {
			return err
		}
		if erased, both := start.Minus(first); both && erased > 0 {
			before, _ := start.Get()
			commands = append(commands, fmt.Sprintf("\"tidemark topic empty %s --partition %d --before %d%s\"",
				topic, l.At.Partition, before, h.inTarget()))
		}
	}
	if len(commands) > 0 {
		left, target := h.names()
		r.Differences = append(r.Differences, fmt.Sprintf("ERASED: %s has deleted records of %s before their retention was over, "+
			"and %s would serve them again. Delete them in %s with %s",
			left, topic, target, target, strings.Join(commands, ", then ")))
	}
	return nil
}

// firstOffsets returns a function that tells the first offset of a partition with a timestamp from sinceMs on, if
// there is one. Its first call asks the cluster about the whole topic.
func firstOffsets(ctx context.Context, from *cluster.Reader, topic string, sinceMs int64) func(int32) (staged.Offset, error) {
	ask := sync.OnceValues(func() (*logbounds.Bounds, kadm.ListedOffsets) {
		logs, _ := cover.Seen(from.Bounds(ctx, topic)) // Find returns the errors that matter
		return logs, logs.At(ctx, from, sinceMs)
	})
	return func(partition int32) (staged.Offset, error) {
		logs, listed := ask()
		found, err := logs.Find(listed, topic, partition)
		if err != nil || found.Offset < 0 {
			return staged.Offset{}, err
		}
		return boundary.At(found.Offset), nil
	}
}
