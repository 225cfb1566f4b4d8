package cluster

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// addFollowersReaders adds the consumers that read from followers (KIP-392) to those that the leaders have
// named. Only an in-sync follower with a rack can have any. If one does not answer, nobody knows who reads
// its partitions: what their leaders have seen may be another consumer of the same name.
func (r *Reader) addFollowersReaders(ctx context.Context, b *logbounds.Bounds) {
	r.mu.Lock()
	racks := r.racks
	r.mu.Unlock()
	if !racks || len(b.Readers) == 0 { // Apache Kafka names none
		return
	}
	layout, err := r.layout(ctx, slices.Collect(maps.Keys(b.Readers)))
	if err != nil {
		clear(b.Readers)
		return
	}
	followed := followersWithRacks(&layout)
	brokers := slices.Sorted(maps.Keys(followed))
	var unknown []TopicPartition
	for i, seen := range Each(brokers, func(id int32) map[TopicPartition][]readerreport.Reader { return r.readersOn(ctx, id, followed[id]) }) {
		for _, p := range followed[brokers[i]] {
			if readers, ok := seen[p]; !ok {
				unknown = append(unknown, p)
			} else if known := b.Readers[p.Topic]; known != nil {
				known[p.Partition] = joinReaders(known[p.Partition], readers)
			}
		}
	}
	for _, p := range unknown {
		delete(b.Readers[p.Topic], p.Partition)
	}
}

// followersWithRacks returns the partitions that each broker with a rack follows in sync.
func followersWithRacks(l *Layout) map[int32][]TopicPartition {
	inRack, followed := map[int32]bool{}, map[int32][]TopicPartition{}
	for _, b := range l.Brokers {
		inRack[b.ID] = b.Rack != ""
	}
	for _, t := range l.Topics {
		for _, p := range t.Partitions {
			for _, id := range p.ISR {
				if id != p.Leader && inRack[id] {
					followed[id] = append(followed[id], TopicPartition{t.Name, p.ID})
				}
			}
		}
	}
	return followed
}

// readersOn asks a broker who reads its replicas. It leaves out the partitions for which it gets no answer.
func (r *Reader) readersOn(ctx context.Context, broker int32, partitions []TopicPartition) map[TopicPartition][]readerreport.Reader {
	seen := map[TopicPartition][]readerreport.Reader{}
	for some := range slices.Chunk(partitions, maxPartitions) {
		req := r.logEndsRequest(some)
		for _, t := range req.Topics {
			for i := range t.Partitions {
				t.Partitions[i].UnknownTags.Set(readerreport.Tag, []byte(readerreport.WithBeginnings))
			}
		}
		resp, err := r.Ask(ctx, broker, req)
		if err != nil {
			break
		}
		for _, t := range resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if value, told := apis.FindTag(&p.UnknownTags, readerreport.Tag); told && p.ErrorCode == 0 {
					seen[TopicPartition{t.Topic, p.Partition}], _ = readerreport.Parse(value) // as for a leader
				}
			}
		}
	}
	return seen
}

// joinReaders joins the readers of two replicas. A consumer that has changed from one to the other is
// listed by both, and counts only where it reads now.
func joinReaders(a, b []readerreport.Reader) []readerreport.Reader {
	movedTo := func(others []readerreport.Reader) func(readerreport.Reader) bool {
		return func(old readerreport.Reader) bool {
			return slices.ContainsFunc(others, func(r readerreport.Reader) bool {
				return r.ClientID == old.ClientID && r.Host == old.Host && r.ReadingMs < old.IdleMs
			})
		}
	}
	return append(slices.DeleteFunc(slices.Clone(a), movedTo(b)), slices.DeleteFunc(slices.Clone(b), movedTo(a))...)
}
