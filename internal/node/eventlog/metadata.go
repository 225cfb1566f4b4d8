package eventlog

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// MetadataEvents follows one metadata log. The caller makes one call at a time.
type MetadataEvents struct {
	logOf func(types.TopicIDPartition) (history.Log, bool)
	waves map[history.Kind]*wave

	// The record that is being read.
	offset int64
	timeMs int64

	// What has happened since the last call of Take.
	events  []history.Event
	created map[string]bool
	changed image.Resource // whose settings the last event has, if it has any
}

// NewMetadataEvents returns a MetadataEvents. logOf returns this node's replica of a partition.
func NewMetadataEvents(logOf func(types.TopicIDPartition) (history.Log, bool)) *MetadataEvents {
	return &MetadataEvents{logOf: logOf, waves: map[history.Kind]*wave{}}
}

// See reads a record. before is the metadata without it.
func (w *MetadataEvents) See(rec recordschema.MetadataRecord, offset, timeMs int64, before *image.Image) {
	w.offset = offset
	w.timeMs = timeMs
	switch r := rec.(type) {
	case *recordschema.FenceBrokerRecord:
		w.seeFencing(r.ID, true, before)
	case *recordschema.UnfenceBrokerRecord:
		w.seeFencing(r.ID, false, before)
	case *recordschema.RegisterBrokerRecord:
		w.seeFencing(r.BrokerID, r.Fenced, before)
	case *recordschema.UnregisterBrokerRecord:
		w.seeFencing(r.BrokerID, true, before)
	case *recordschema.BrokerRegistrationChangeRecord:
		if r.Fenced != recordschema.FencingUnchanged {
			w.seeFencing(r.BrokerID, r.Fenced == recordschema.FencingFence, before)
		}
	case *recordschema.TopicRecord:
		if w.created == nil {
			w.created = map[string]bool{}
		}
		w.created[r.Name] = true
	case *recordschema.PartitionRecord:
		w.seeNewPartition(r, before)
	case *recordschema.RemoveTopicRecord:
		if t, ok := before.Topics.ByID(r.TopicID); ok {
			topicIn(w.eventOf(history.TopicDeleted), t).Size = len(t.Partitions)
		}
	case *recordschema.PartitionChangeRecord:
		w.seePartitionChange(r, before)
	case *recordschema.ConfigRecord:
		w.seeSetting(r, before)
	case *recordschema.ClientQuotaRecord:
		w.seeQuota(r, before)
	case *recordschema.FeatureLevelRecord:
		w.seeFeature(r, before)
	}
}

// Take returns the events since its last call. Call it at the end of each batch.
func (w *MetadataEvents) Take() []history.Event {
	events := w.events
	w.events = nil
	w.created = nil
	return events
}

// key has the time, because a restored cluster uses the same offsets again.
func (w *MetadataEvents) key() string { return fmt.Sprintf("%d@%d", w.timeMs, w.offset) }

// begin adds an event. The result is valid until the next call.
func (w *MetadataEvents) begin(kind history.Kind, key string) *history.Event {
	w.events = append(w.events, history.Event{AtMs: w.timeMs, Kind: kind, Key: key})
	return &w.events[len(w.events)-1]
}

// eventOf returns the last event of a kind, and begins one if there is none.
func (w *MetadataEvents) eventOf(kind history.Kind) *history.Event {
	for i := range slices.Backward(w.events) {
		if w.events[i].Kind == kind {
			return &w.events[i]
		}
	}
	return w.begin(kind, w.key())
}

// topicIn returns the last topic of an event, after adding t if that is another one.
func topicIn(e *history.Event, t *image.Topic) *history.Topic {
	if n := len(e.Topics); n == 0 || e.Topics[n-1].Name != t.Name {
		e.Topics = append(e.Topics, history.Topic{Name: t.Name, ID: t.ID.String()})
	}
	return &e.Topics[len(e.Topics)-1]
}

func (w *MetadataEvents) seeFencing(id int32, fenced bool, before *image.Image) {
	b, known := before.Cluster.Broker(id)
	if !known || b.Fenced == fenced {
		return
	}
	kind := history.Unfenced
	if fenced {
		kind = history.Fenced
	}
	e := w.begin(kind, w.key())
	e.Node = &id
	if fenced && b.InControlledShutdown {
		e.Text = "it has asked to stop"
	}
}

func (w *MetadataEvents) seeNewPartition(r *recordschema.PartitionRecord, before *image.Image) {
	t, ok := before.Topics.ByID(r.TopicID)
	if !ok || int(r.PartitionID) < len(t.Partitions) {
		return
	}
	kind := history.TopicGrown
	if w.created[t.Name] {
		kind = history.TopicCreated
	}
	topicIn(w.eventOf(kind), t).Size = int(r.PartitionID) + 1
}
