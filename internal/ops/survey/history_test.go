package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// TestHistory checks what earlier readings show: since when a group makes no progress, and
// how fast it is.
func TestHistory(t *testing.T) {
	h := &history{known: map[partition]sighting{}}
	start := int64(1_796_055_153_123)
	see := func(second, committed, end int64) *line.Pace {
		readings := []line.Reading{{Group: "g", Topic: "orders", State: "Stable", LogStart: boundary.At(0), HighWatermark: boundary.At(end), Committed: boundary.At(committed)}}
		h.see(readings, start+second*1000, line.Options{})
		return readings[0].Pace
	}
	still := func(p *line.Pace, want int64) {
		t.Helper()
		since, ok := p.StillSinceMs.Get()
		if want < 0 && ok || want >= 0 && since != start+want*1000 {
			t.Errorf("no progress since %d, want %d", (since-start)/1000, want)
		}
	}
	still(see(0, 100, 100), -1)
	still(see(20, 100, 150), -1) // records began to wait some time before
	still(see(40, 100, 200), 20)
	p := see(60, 140, 260)
	still(p, -1)
	still(see(80, 140, 300), 60)
	still(see(90, 300, 300), -1) // at the end, nothing waits
	still(see(200, 300, 300), -1)
	still(see(300, 300, 310), -1)
	still(see(310, 300, 310), 300)

	// 10 offsets a second are committed in jumps of 50, and 4 are appended.
	for s := int64(0); s <= 300; s += 2 {
		p = see(1000+s, s/5*50, 100_000+s*4)
	}
	if !p.Rated || p.CommittedPerSec < 9 || p.CommittedPerSec > 11 || p.AppendedPerSec != 4 {
		t.Errorf("%+v", p)
	}
	if p = see(1400, 10, 20); p.Rated { // the topic was made again
		t.Errorf("%+v", p)
	}
}

// TestARecordThatHasJustArrivedIsNotLateHoweverOldItsTimestamp has a partition that was idle at the
// first reading. At the second, it has a record whose event is an hour old.
func TestARecordThatHasJustArrivedIsNotLateHoweverOldItsTimestamp(t *testing.T) {
	const start = int64(1_796_055_153_123)
	for laterMs, want := range map[int64]bool{10_000: false, 600_000: true} {
		h := &history{known: map[partition]sighting{}}
		see := func(nowMs, end int64) line.Verdict {
			o := line.Options{NowMs: nowMs, BehindMs: line.DefaultBehindMs}
			readings := []line.Reading{{
				Group: "g", Topic: "orders", State: "Stable", LogStart: boundary.At(0), HighWatermark: boundary.At(end),
				Committed: boundary.At(100), UncommittedMs: boundary.At(nowMs - 3_600_000),
			}}
			h.see(readings, nowMs, o)
			return line.Judge(readings[0], o).Verdict
		}
		see(start, 100)
		if got := see(start+laterMs, 101); got.Has(line.TooSlow) != want {
			t.Errorf("%d ms after the partition was idle: %v", laterMs, got)
		}
	}
}
