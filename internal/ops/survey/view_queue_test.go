package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestANamedQueuePassesOnlyWhereItsLossesAreCounted(t *testing.T) {
	end := boundary.At(9)
	with := func(notes *sharereport.Notes) *sharereport.Report {
		return &sharereport.Report{Start: 9, Delivered: 9, End: 9, Notes: notes}
	}
	for report, want := range map[*sharereport.Report]cover.Outcome{
		nil:                        cover.Undecided,
		with(nil):                  cover.Undecided,
		with(&sharereport.Notes{}): cover.Pass,
		with(&sharereport.Notes{Inherited: true}): cover.Pass,
	} {
		v := View{Group: "resize", Named: true, Lines: []line.Line{line.Judge(line.Reading{Facts: line.Facts{
			Group: "resize", Topic: "jobs", State: "Stable", LogStart: boundary.At(0), HighWatermark: end, LastStable: end,
			Committed: end, Queue: &line.Queue{Unfinished: boundary.At(0), Report: report},
		}}, line.Options{})}}
		if got, gaps := v.Verdict().Outcome(), cover.GapsOf(Covering([]View{v})); got != want || len(gaps) > 0 {
			t.Errorf("%+v: %s, want %s; the reading lacks %v", report, got, want, gaps)
		}
		v.Named = false
		if got := v.Verdict().Outcome(); got != cover.Pass {
			t.Errorf("%+v: %s among all groups", report, got)
		}
	}
}
