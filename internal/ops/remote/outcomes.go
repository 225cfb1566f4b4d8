package remote

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/points"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// outcomes has what the coordinators knew at a point of the transactions that were not complete. One that is open in a
// partition may have been committed, and have its marker in other partitions already.
type outcomes struct {
	rows []*tier.Row // of __transaction_state
	seen map[types.PartitionKey]points.Transactions
	// inDoubt is set if the point lacks some of those records.
	inDoubt bool
}

// newOutcomes leaves out stale rows. What they have as committed may be an earlier transaction of the same producer.
func newOutcomes(point *tier.Point, stateID types.UUID) outcomes {
	o := outcomes{seen: map[types.PartitionKey]points.Transactions{}}
	for _, row := range rowsOf(point, stateID) {
		if row.Stale {
			o.inDoubt = true
			continue
		}
		o.rows = append(o.rows, &row)
		o.seen[row.Key] = points.Transactions{}
	}
	return o
}

// readAlong returns a walk that also fills in o, so that the packs are read once for both.
func (o *outcomes) readAlong(walk points.Walk) points.Walk {
	for _, row := range walk.Rows { // the topic is __transaction_state itself
		delete(o.seen, row.Key)
	}
	if len(o.seen) == 0 {
		return walk
	}
	both := points.Walk{Rows: slices.Concat(walk.Rows, o.rows)}
	both.Batches = func(row *tier.Row, batches []byte) error {
		if seen := o.seen[row.Key]; seen != nil {
			return seen.Read(batches)
		}
		return walk.Batches(row, batches)
	}
	both.Gap = func(row *tier.Row, gap points.Gap) error {
		if seen := o.seen[row.Key]; seen != nil {
			clear(seen) // the gap may have had later states
			o.inDoubt = true
			return nil
		}
		return walk.Gap(row, gap)
	}
	return both
}

// outcome is how a transaction ends that is open at a point.
type outcome int

const (
	outcomeLost outcome = iota
	outcomeAbort
	outcomeCommit
)

// byProducer returns a function that tells the outcome for a producer id.
func (o *outcomes) byProducer() func(int64) outcome {
	states := map[int64]kmsg.TransactionState{}
	for _, seen := range o.seen {
		for _, t := range seen {
			states[t.ProducerID] = t.State
		}
	}
	return func(producerID int64) outcome {
		switch state, known := states[producerID]; {
		case state == kmsg.TransactionStatePrepareCommit:
			return outcomeCommit
		case !known && o.inDoubt:
			return outcomeLost
		}
		return outcomeAbort
	}
}
