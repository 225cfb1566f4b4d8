package world

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/sim/promise"
)

// This file loads batches into a topic, as the restore of a single topic does.

const loadedTopic = "_loaded"

func prepareLoads(w *world) {
	source := mirroring.SourceID{ClusterID: "backed-up", TopicID: types.UUID{1}}
	w.createProbed(loadedTopic, mirroring.SourceSetting+"="+mirroring.PointSource(1),
		mirroring.SourceIDSetting+"="+source.String(), mirroring.StateSetting+"="+string(mirroring.Stopped))
}

// probeLoads repeats each load until it is confirmed, and some once more.
func probeLoads(ps *probes) {
	c := ps.newCaller("loader", []string{loadedTopic})
	p := ps.onlyPartitionOf(loadedTopic)
	for offset := int64(0); !c.isOver; c.pause(time.Second) {
		batch := record.Batch(c.produceRequest(p.topic, record.BuilderOptions{}, fmt.Sprint(offset), 1).Topics[0].Partitions[0].Records)
		batch.SetBaseOffset(offset)
		load := mirroring.Load{Topic: loadedTopic, TopicID: p.topic.id.String(), After: offset, Batches: batch}
		answer, err := ask[*kmsg.WriteTxnMarkersResponse](c, loadedTopic, load.Request(), fmt.Sprint("to load offset ", offset))
		if err != nil {
			continue
		}
		if loaded, _ := mirroring.LoadedIn(answer); loaded.End != offset+1 {
			c.broken(promise.LoadRepeats, "after a load of offset %d, the log ends at %d", offset, loaded.End)
		}
		c.requireCommitted(p, offset, "the loader is told")
		if c.Chance(75) {
			offset++
		}
	}
}
