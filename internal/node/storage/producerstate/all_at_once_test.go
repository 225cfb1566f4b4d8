package producerstate_test

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const mostProducers = 100_000

func TestMoreBatchesThanTheLimitOfProducersForgetNobody(t *testing.T) {
	s := producerstate.NewState()
	for offset := range int64(mostProducers + 100) {
		sequence := int32(offset / mostProducers)
		b := producerstate.Batch{ProducerID: offset % mostProducers, BaseSequence: sequence, LastSequence: sequence, BaseOffset: offset, LastOffset: offset}
		if _, _, err := s.Apply(b, record.OriginClient, offset); err != nil {
			t.Fatal(err)
		}
	}
	if s.Len() != mostProducers {
		t.Errorf("%d producers are remembered", s.Len())
	}
}

// Each replica forgets by its own clock and its own appends, and any of them may lead next.
func TestAllReplicasForgetProducersAndStillKnowTheLatest(t *testing.T) {
	const batches, latest = mostProducers + 100, 90_000
	batchAt := func(offset int64) producerstate.Batch {
		id := (offset + batches/2) % batches // the lowest ids are not the quietest
		return producerstate.Batch{ProducerID: id, BaseOffset: offset, LastOffset: offset, Transactional: offset == 0}
	}
	for id, replica := range []struct {
		origin             record.Origin
		perAppend, startMs int64
	}{{record.OriginClient, 1, 5000}, {record.OriginReplication, 7, 0}, {record.OriginReplication, 50, 1e9}} {
		s := producerstate.NewState()
		for base := int64(0); base < batches; base += replica.perAppend {
			u := s.Prepare(replica.origin, replica.startMs+base)
			for i := range replica.perAppend {
				if _, err := u.Add(batchAt(base + i)); err != nil {
					t.Fatal(err)
				}
			}
			s.Commit(u)
		}
		if _, isOpen := s.Entry(batchAt(0).ProducerID); !isOpen || s.Len() > mostProducers {
			t.Errorf("replica %d has %d producers, and the open transaction: %t", id, s.Len(), isOpen)
		}
		for offset := int64(batches - latest); offset < batches; offset += 99 {
			if v, _, err := s.Apply(batchAt(offset), record.OriginClient, replica.startMs+batches); err != nil || !v.Duplicate {
				t.Fatalf("replica %d answers the retry of offset %d with %+v, %v", id, offset, v, err)
			}
		}
	}
}
