package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestAFirstFetchFromANewLeaderDoesNotProveALagOfZero(t *testing.T) {
	const end = 53_916
	zero, unknown := boundary.At(0), boundary.Offset{}
	judge := func(epoch int32, f readerreport.Reader, ambiguous bool) line.Line {
		f.Position = end
		return line.Judge(line.Reading{
			Facts: line.Facts{
				Group: "g", Topic: "orders", State: "Stable", NoCommit: true, LogStart: zero, HighWatermark: boundary.At(end),
				LastStable: boundary.At(end),
			},
			Past: line.Past{NeverCommitted: true}, Fetches: &f, Ambiguous: ambiguous, Log: line.Log{LeaderEpoch: epoch},
		}, line.Options{NowMs: 1_800_000_000_000})
	}
	for _, c := range []struct {
		name      string
		epoch     int32
		fetches   readerreport.Reader
		ambiguous bool
		lag       boundary.Offset
	}{
		{"it had prefetched everything", 1, readerreport.Reader{Began: end, ReadingMs: 5000}, false, unknown},
		{"it prefetches the rest", 1, readerreport.Reader{Began: end - 10, ReadingMs: 5000}, false, unknown},
		{"it fetched only once", 1, readerreport.Reader{Began: end, ReadingMs: 900_000, IdleMs: 900_000}, false, unknown},
		{"it has outlasted max.poll.interval.ms", 1, readerreport.Reader{Began: end, ReadingMs: 900_000}, false, zero},
		{"the first leader saw it start at the end", 0, readerreport.Reader{Began: end, ReadingMs: 5000}, false, zero},
		{"its position is ambiguous", 0, readerreport.Reader{Began: end - 10}, true, boundary.At(10)},
	} {
		v := View{Group: "g", Members: boundary.At(1), Lines: []line.Line{judge(c.epoch, c.fetches, c.ambiguous), judge(0, readerreport.Reader{Began: end}, false)}}
		if row := v.row(); row.Lag != c.lag || len(v.Lines[0].Gaps) > 0 {
			t.Errorf("%s: %s, lag %v, want lag %v", c.name, row.Status, row.Lag, c.lag)
		}
	}
}
