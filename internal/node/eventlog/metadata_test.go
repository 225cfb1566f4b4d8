package eventlog

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/history/store"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var topicID = types.UUID{0: 7}

// metadataReader is a node that reads a metadata log, which has a broker and the topic t.
type metadataReader struct {
	t       rapid.TB
	witness *MetadataEvents
	state   *image.State
	offset  int64
}

func newMetadataReader(t rapid.TB, node, partitions int32) *metadataReader {
	logOf := func(tp types.TopicIDPartition) (history.Log, bool) {
		return history.Log{Node: node, HighWatermark: 1e12 + int64(tp.Partition), End: 2e12}, true
	}
	r := &metadataReader{t: t, witness: NewMetadataEvents(logOf), state: image.NewState(image.Empty())}
	records := []recordschema.MetadataRecord{&recordschema.RegisterBrokerRecord{BrokerID: 1}, &recordschema.TopicRecord{Name: "t", TopicID: topicID}}
	for i := range partitions {
		records = append(records, &recordschema.PartitionRecord{TopicID: topicID, PartitionID: i, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1})
	}
	if got := r.batch(0, records...); len(got) != 1 || got[0].Kind != history.TopicCreated || got[0].Topics[0].Size != int(partitions) {
		t.Fatalf("a new topic gives %+v", got)
	}
	return r
}

func (r *metadataReader) batch(timeMs int64, records ...recordschema.MetadataRecord) []history.Event {
	for _, rec := range records {
		r.offset++
		r.witness.See(rec, r.offset, timeMs, r.state.Current())
		if err := r.state.Replay(rec); err != nil {
			r.t.Fatal(err)
		}
	}
	return r.witness.Take()
}

func elect(partition, leader int32) recordschema.MetadataRecord {
	return &recordschema.PartitionChangeRecord{TopicID: topicID, PartitionID: partition, Leader: leader, ISR: []int32{2, 3}}
}

func TestAFailoverOfTenThousandPartitionsIsOneEventWithEachHighWatermark(t *testing.T) {
	const partitions = 10_000
	var records []recordschema.MetadataRecord
	for i := range int32(partitions) {
		records = append(records, elect(i, 2))
	}
	var told []history.Event
	for _, node := range []int32{2, 3} {
		r := newMetadataReader(t, node, partitions)
		kept := store.New(store.Dir(t.TempDir()))
		for i, slice := range slices.Collect(slices.Chunk(records, 1000)) {
			kept.Note(r.batch(int64(100*i), slice...)[0])
		}
		told = append(told, kept.Events(&history.Query{Events: true}, 9000).Events...)
	}
	merged := history.Merge(told)
	if len(merged) != 1 || merged[0].Kind != history.LeadersChanged || merged[0].Partitions() != partitions || merged[0].Topics[0].ID != topicID.String() {
		t.Fatalf("%d events, the first with %d partitions", len(merged), merged[0].Partitions())
	}
	for _, p := range merged[0].Topics[0].Partitions {
		if p.State.LeaderEpoch != 1 || p.State.FormerLeader != 1 || len(p.Logs) != 2 || p.Logs[1].HighWatermark != 1e12+int64(p.Index) {
			t.Fatalf("%+v", p)
		}
	}
}

func TestPropertyNoChangeOfALeaderIsMergedAway(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newMetadataReader(t, 1, 4)
		var told []history.Event
		var written, read [4]int32
		nowMs := int64(0)
		for range 10 {
			nowMs += rapid.Int64Range(0, 2*wavePauseMs).Draw(t, "pause")
			var records []recordschema.MetadataRecord
			for _, p := range rapid.SliceOfN(rapid.Int32Range(0, 3), 1, 4).Draw(t, "partitions") {
				written[p]++
				records = append(records, elect(p, 2+written[p]%2))
			}
			told = append(told, r.batch(nowMs, records...)...)
		}
		for _, e := range history.Merge(slices.Concat(told, told)) {
			for _, p := range e.Topics[0].Partitions {
				read[p.Index]++
				if p.State.LeaderEpoch != read[p.Index] {
					t.Fatalf("change %d of partition %d has the epoch %d", read[p.Index], p.Index, p.State.LeaderEpoch)
				}
			}
		}
		if read != written {
			t.Fatalf("read %v of %v", read, written)
		}
	})
}

func TestAQuotaChangeHasItsEntityAndBothValues(t *testing.T) {
	r := newMetadataReader(t, 1, 1)
	set := func(value float64) []history.Event {
		entity := []recordschema.QuotaEntity{{EntityType: "client-id", EntityName: new("analytics")}}
		return r.batch(1, &recordschema.ClientQuotaRecord{Entity: entity, QuotaKey: image.QuotaFetch, Value: value})
	}
	set(1024)
	if e := set(1e7)[0]; !strings.Contains(e.Text, "analytics") || *e.Settings[0].Old != "1024" || *e.Settings[0].New != "10000000" {
		t.Errorf("%+v", e)
	}
}

func TestAChangedFeatureLevelIsAnEvent(t *testing.T) {
	r := newMetadataReader(t, 1, 1)
	set := func(level int16) []history.Event {
		return r.batch(1, &recordschema.FeatureLevelRecord{Name: "tidemark.version", FeatureLevel: level})
	}
	set(3)
	if events := set(3); len(events) > 0 {
		t.Errorf("an unchanged level gives %+v", events)
	}
	if e := set(2); len(e) != 1 || e[0].Kind != history.FeaturesChanged || *e[0].Settings[0].Old != "3" || *e[0].Settings[0].New != "2" {
		t.Errorf("a downgrade gives %+v", e)
	}
}

func TestNoSecretOfASettingIsKept(t *testing.T) {
	r := newMetadataReader(t, 1, 1)
	for name, value := range map[string]string{
		"ssl.key.password":                        "hush",
		"listener.name.in.ssl.keystore.key":       "hush",
		"listener.name.in.plain.sasl.jaas.config": "hush",
		"of.a.plugin":                             "hush",
		"sasl.oauthbearer.jwks.endpoint.url":      "https://me:hush@localhost",
		"log.retention.ms":                        "5",
	} {
		for _, next := range []*string{&value, new("5000"), nil} {
			events := r.batch(1, &recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), ResourceName: "1", Name: name, Value: next})
			text, _ := json.Marshal(events)
			if len(events) != 1 || strings.Contains(string(text), "hush") || value == "5" && events[0].Settings[0].Hidden {
				t.Errorf("%s gives %s", name, text)
			}
		}
	}
}
