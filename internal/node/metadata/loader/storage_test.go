package loader

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// gated is a publisher that waits for its gate, as one does for a hung disk.
type gated struct {
	scribe
	gate chan struct{}
}

func (g gated) OnMetadata(d *image.Delta, im *image.Image, m Manifest) {
	<-g.gate
	g.scribe.OnMetadata(d, im, m)
}

func TestAPublisherThatHangsDelaysNeitherTheImmediateOnesNorRouting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, gate := &journal{}, make(chan struct{})
		l := New(Options{})
		l.SetImmediate(scribe{"ACLs", j})
		l.Start(gated{scribe{"replicas", j}, gate})
		defer l.Close()
		for i, name := range []string{"a", "b", "c"} {
			l.OnCommitted(committed(int64(i+1), batch(int64(i), topic(name))))
			synctest.Wait()
		}
		want(t, j, "ACLs: [a] at 0, kind 0, 1 batches", "ACLs: [b] at 1, kind 0, 1 batches", "ACLs: [c] at 2, kind 0, 1 batches")
		if offset := l.Routing().Offset; offset != -1 {
			t.Errorf("clients are routed by offset %d before the replicas have had their time", offset)
		}
		time.Sleep(RoutingPatience)
		if l.Routing().Offset != 2 || l.Image().Offset != -1 {
			t.Errorf("routing is at %d, and the replicas at %d", l.Routing().Offset, l.Image().Offset)
		}
		gate <- struct{}{}
		synctest.Wait()
		if l.Routing().Offset != 2 {
			t.Errorf("routing has gone back to %d", l.Routing().Offset)
		}
		close(gate)
		synctest.Wait()
		want(t, j, "replicas: [a] at 0, kind 0, 1 batches", "replicas: [b c] at 2, kind 0, 2 batches")
	})
}

// topicSet keeps the topics that its deltas have told of.
type topicSet struct {
	names  map[string]bool
	offset int64
}

func (s *topicSet) Name() string { return "topics" }

func (s *topicSet) OnMetadata(d *image.Delta, im *image.Image, _ Manifest) {
	for gone := range d.DeletedTopics() {
		delete(s.names, gone.Name)
	}
	for c := range d.ChangedTopics() {
		s.names[c.After.Name] = true
	}
	s.offset = im.Offset
}

// The log and the read-ahead deliver the same batches in any interleaving.
func TestPropertyWhatIsReadAheadIsStoredOnlyOnceTheOwnLogHasIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rapid.SyncTest(t, func(t *rapid.T) {
			var records []recordschema.MetadataRecord
			var alive []*recordschema.TopicRecord
			for i := range rapid.IntRange(1, 12).Draw(t, "records") {
				if len(alive) > 0 && rapid.Bool().Draw(t, "delete") {
					records, alive = append(records, &recordschema.RemoveTopicRecord{TopicID: alive[0].TopicID}), alive[1:]
					continue
				}
				created := topic(fmt.Sprint("t", i)).(*recordschema.TopicRecord)
				records, alive = append(records, created), append(alive, created)
			}
			immediate, stored := &topicSet{map[string]bool{}, -1}, &topicSet{map[string]bool{}, -1}
			l := New(Options{})
			l.SetImmediate(immediate)
			l.Start(stored)
			defer l.Close()
			for own := int64(0); own < int64(len(records)); {
				if next := l.Received().EndOffset; next < int64(len(records)) && rapid.Bool().Draw(t, "ahead") {
					l.ReadAhead(committed(next+1, batch(next, records[next])))
				} else {
					l.OnCommitted(committed(own+1, batch(own, records[own])))
					own++
				}
				synctest.Wait()
				if stored.offset >= own || immediate.offset != l.Received().EndOffset-1 {
					t.Fatalf("the own log ends at %d; the stages are at %d and %d", own, immediate.offset, stored.offset)
				}
			}
			for _, s := range []*topicSet{immediate, stored} {
				if len(s.names) != len(alive) || slices.ContainsFunc(alive, func(r *recordschema.TopicRecord) bool { return !s.names[r.Name] }) {
					t.Fatalf("a publisher has the topics %v, want %d", s.names, len(alive))
				}
			}
		})
	})
}
