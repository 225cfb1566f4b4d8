package group

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestTheListHasTheLagOfASurveyWithoutOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		number := func(name string) int64 { return rapid.Int64Range(0, 9).Draw(t, name) }
		s := span{start: number("start")}
		s.stable = s.start + number("stable")
		s.end = s.stable + number("open")
		r := line.Reading{Facts: line.Facts{State: "Empty", NoCommit: true, LogStart: boundary.At(s.start), LastStable: boundary.At(s.stable), HighWatermark: boundary.At(s.end)}}
		var c commitsOf
		if committed := rapid.Int64Range(-1, 30).Draw(t, "committed"); committed >= 0 {
			c.offsets, r.Committed, r.NoCommit = []partitionOffset{{0, committed}}, boundary.At(committed), false
		}
		if l, got := line.Judge(r, line.Options{}), c.lag(map[int32]span{0: s}); l.Lag() != boundary.At(got) {
			t.Fatalf("lag %d, want %v", got, l.Lag())
		}
	})
}
