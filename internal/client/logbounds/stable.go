package logbounds

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/wait"
)

// stablePause is the interval at which AwaitStable polls the last stable offsets.
const stablePause = 100 * time.Millisecond

// BlockedError means that an open transaction hides the offsets from First to End, exclusive, from read_committed.
// They may include committed records of other producers.
type BlockedError struct{ First, End int64 }

// Error implements error.
func (e *BlockedError) Error() string {
	return fmt.Sprintf("an open transaction blocks offsets %d to %d", e.First, e.End-1)
}

// Blocked returns a *BlockedError if a partition's last stable offset is known to be below its high watermark.
func (b *Bounds) Blocked(topic string, partition int32) error {
	stable, noStable := b.Find(b.LastStable, topic, partition)
	high, noHigh := b.Find(b.HighWatermark, topic, partition)
	if noStable == nil && noHigh == nil && stable.Offset < high.Offset {
		return &BlockedError{stable.Offset, high.Offset}
	}
	return nil
}

// IsStable reports whether no partition is blocked. If only is not empty, it checks just those partition numbers.
func (b *Bounds) IsStable(only ...int32) bool { return len(b.blocked(only)) == 0 }

// AwaitStable waits until the transactions that were open when b was read have ended, and advances b.LastStable. It
// ignores later transactions, so it also ends on a busy topic. It gives up after patience, or after half of the time
// that ctx has left. Whoever reads a log to its end with read_committed must call it, and then report what is Blocked.
func (b *Bounds) AwaitStable(ctx context.Context, cl Client, patience time.Duration, only ...int32) {
	if deadline, ok := ctx.Deadline(); ok {
		patience = min(patience, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for !b.IsStable(only...) && wait.Sleep(ctx, stablePause) == nil {
		for topic, partitions := range list(ctx, cl, b.blocked(only), latest, readCommitted) {
			for partition, now := range partitions {
				if was, ok := b.LastStable.Lookup(topic, partition); ok && now.Err == nil && now.Offset > was.Offset {
					b.LastStable[topic][partition] = now
				}
			}
		}
	}
	b.raise()
}

func (b *Bounds) blocked(only []int32) map[string]Topic {
	found := map[string]Topic{}
	for name, topic := range b.Topics {
		topic.Partitions = slices.DeleteFunc(slices.Clone(topic.Partitions), func(partition int32) bool {
			return len(only) > 0 && !slices.Contains(only, partition) || b.Blocked(name, partition) == nil
		})
		if len(topic.Partitions) > 0 {
			found[name] = topic
		}
	}
	return found
}
