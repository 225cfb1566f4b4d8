package cleaner

import (
	"runtime"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// A header takes two bytes in a batch and forty when it is decoded. A compressed batch of 13 KB
// can hold 60 million.
func TestLearningDecodesNoHeaders(t *testing.T) {
	builder := record.NewBuilder(record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch})
	builder.Append(1, []byte("key"), nil, make([]record.Header, 500_000)...)
	built, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	r := &Round{}
	r.UseMap(make([]byte, 4096), 0.9)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	more, err := r.Learn(built)
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; !more || err != nil || got > 8<<20 {
		t.Errorf("Learn: %v, %v, and %d MiB allocated", more, err, got>>20)
	}
}
