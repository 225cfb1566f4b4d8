package suite

import (
	"slices"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/report"
)

func TestBriefRunHasTheQuotedRowsAndNoOther(t *testing.T) {
	var names []string
	for _, row := range testRun(Options{Brief: true}).todo() {
		names = append(names, row.name)
	}
	slices.Sort(names)
	if quoted := report.QuotedRows(); !slices.Equal(names, quoted) || len(names) != len(briefRows) {
		t.Errorf("a brief run has %v of %d planned rows, and the pages quote %v", names, len(briefRows), quoted)
	}
}

func TestBriefRunIsPlannedWithinItsBudget(t *testing.T) {
	var planned time.Duration
	for _, row := range briefRows {
		planned += briefTime(row.name)
	}
	if planned > BriefBudget {
		t.Errorf("the rows take %v of %v", planned, BriefBudget)
	}
}

func TestBriefRunHasOnlyTheQuotedCellsOfProduction(t *testing.T) {
	var names []string
	for _, c := range productionCells(Options{Brief: true}.forRow(report.Production).Case) {
		names = append(names, c.name())
	}
	if want := []string{"Java, lz4, 16 KiB", "Java, lz4, 256 KiB"}; !slices.Equal(names, want) {
		t.Errorf("got %v, want %v", names, want)
	}
}

// TestBriefRun: a row that would not end in time makes room for a shorter one.
func TestBriefRun(t *testing.T) {
	var ran []string
	counted := func(name string) row {
		return row{name: name, share: 1, f: func(r *Run) error {
			for range r.rounds(name, r.o.Pairs) {
				ran = append(ran, name)
			}
			return nil
		}}
	}
	r := runRows(t, Options{Brief: true, Pairs: 3, Budget: briefTime("lasting") - time.Second},
		counted("balance"), counted("lasting"), counted("memory"))
	if !slices.Equal(ran, []string{"memory", "memory", "memory"}) || r.Out.Absent["lasting"] == "" {
		t.Errorf("ran %v, left out %v", ran, r.Out.Absent)
	}
}
