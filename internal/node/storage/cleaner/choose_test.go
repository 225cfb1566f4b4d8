package cleaner

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// dirtyLog has 100 clean bytes and so many dirty ones.
type dirtyLog struct {
	Log
	id         int32
	dirtyBytes int64
	views      *int
}

func (l *dirtyLog) TopicPartition() types.TopicPartition {
	return types.TopicPartition{Partition: l.id}
}

func (l *dirtyLog) CleanView(int64) (View, error) {
	*l.views++
	return View{State: State{
		Segments: []Segment{{SizeBytes: 100}, {BaseOffset: 1, SizeBytes: l.dirtyBytes}, {BaseOffset: 2}},
		Cleaned:  1, Decided: 2, Policy: Policy{MaxLagMs: math.MaxInt64},
	}}, nil
}

func TestChoosingCostsTheSameForAnyNumberOfLogs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const n = 2000
		views := 0
		var logs []Log
		for i := range int32(n) {
			logs = append(logs, &dirtyLog{id: i, dirtyBytes: int64(i + 1), views: &views})
		}
		c := New(Options{Logs: func() []Log { return logs }, Now: func() int64 { return 0 }})
		clean := func(want int32) {
			t.Helper()
			j, ok := c.choose()
			if !ok || j.log != logs[want] {
				t.Fatalf("chose %v, want log %d", j.log, want)
			}
			j.log.(*dirtyLog).dirtyBytes = 0
			clear(c.busy)
		}
		clean(n - 1)
		logs[0].(*dirtyLog).dirtyBytes = 1 << 30
		time.Sleep(maxRankingAge) // virtual time
		clean(0)
		for i := int32(n - 2); i > 0; i-- {
			clean(i)
		}
		if _, ok := c.choose(); ok || views > 2*logsPerCleaning*n {
			t.Errorf("%d looks at a log for each cleaning; one is still due: %v", views/n, ok)
		}
	})
}
