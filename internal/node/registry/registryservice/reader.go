package registryservice

import (
	"fmt"
	"log/slog"
	"maps"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/registry"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// maxInflatedBytes limits the records of one compressed batch.
	maxInflatedBytes = 64 << 20
	// maxWarnings limits the lines about each kind of trouble in one reading of the topic. The metric counts all.
	maxWarnings = 10
)

// reader replays the topic from its start. Only the goroutine that follows uses it.
type reader struct {
	state    *registry.State
	position wire.LogPosition
	troubles map[registry.TroubleKind]int64
	logger   *slog.Logger
	last     *snapshot
	// hasLoss is set from when an id was kept that a schema has had, until that is reported.
	hasLoss bool
}

func newReader(topicID types.UUID, logger *slog.Logger) *reader {
	return &reader{
		state: registry.NewState(), position: wire.LogStart(topicID), logger: logger,
		troubles: map[registry.TroubleKind]int64{
			registry.UnknownRecord: 0, registry.IgnoredSetting: 0, registry.IDConflict: 0,
		},
	}
}

// replay applies the batches of a response: each whole, or not at all.
func (r *reader) replay(resp *wire.SchemaLogResponse) error {
	for b, err := range record.Batches(resp.Batches) {
		if err != nil {
			return fmt.Errorf("the batch at offset %d is damaged: %w", r.position.Offset, err)
		}
		var records []record.Record
		for rec, err := range b.Records(maxInflatedBytes) {
			if err != nil {
				return fmt.Errorf("the batch at offset %d is damaged: %w", b.BaseOffset(), err)
			}
			records = append(records, rec)
		}
		for _, rec := range records {
			r.note(r.state.Replay(registry.Record{Key: rec.Key, Value: rec.Value}), rec.Offset)
		}
		r.position.Offset = b.NextOffset()
		r.position.LastEpoch = b.PartitionLeaderEpoch()
	}
	r.position = resp.Next
	return nil
}

func (r *reader) note(t *registry.Trouble, offset int64) {
	if t == nil {
		return
	}
	r.troubles[t.Kind]++
	if r.troubles[t.Kind] <= maxWarnings {
		r.logger.Warn("a record of the schema registry is not in force, or only in part",
			"topic", wire.SchemasTopic, "offset", offset, "kind", string(t.Kind), "reason", t.Text)
	}
}

// keepIDs makes the state give none of the ids up to the given ones, by context.
func (r *reader) keepIDs(highest map[string]int32) {
	for context, id := range highest {
		lacking := id - r.state.HighestID(context)
		isSkipped := lacking%image.SkippedSchemaIDs == 0 // by one restore or more
		r.hasLoss = r.hasLoss || lacking > 0 && !isSkipped
	}
	if r.state.KeepIDs(highest) {
		r.last = nil
	}
}

// snapshot returns what the reader has now, for other goroutines.
func (r *reader) snapshot() *snapshot {
	if r.last == nil || r.last.position != r.position {
		r.last = &snapshot{state: r.state.Snapshot(), position: r.position, troubles: maps.Clone(r.troubles)}
	}
	return r.last
}
