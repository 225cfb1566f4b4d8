package producerstate

import (
	"runtime"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func liveBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestAProducerThatWroteOnceIsSmall(t *testing.T) {
	const producers, nowMs, mostBytes = 50_000, 1_800_000_000_000, 48
	before := liveBytes()
	s := NewState()
	for i := range int64(producers) {
		b := Batch{ProducerID: 100 * i, BaseOffset: 1e9 + i, LastOffset: 1e9 + i, MaxTimestampMs: nowMs - 5}
		if _, _, err := s.Apply(b, record.OriginClient, nowMs); err != nil {
			t.Fatal(err)
		}
	}
	each := (liveBytes() - before) / producers
	t.Logf("a producer takes %d bytes", each)
	if s.Len() != producers || each > mostBytes {
		t.Errorf("%d producers take %d bytes each", s.Len(), each)
	}
}
