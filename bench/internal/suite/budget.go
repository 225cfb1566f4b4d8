package suite

import (
	"fmt"
	"iter"
	"time"
)

// A run has a time budget, and each row gets a share of it. When the share is used up,
// the row skips its remaining rounds, but never the first. After the end of the budget,
// nothing new begins, and the run lists what it left out. A measure that has begun is
// always finished, so a run may take a little longer.
//
// A brief run has no shares, because no row has a round to spare. A row that would not end in time is
// left out, so that a shorter one may run.

// shareOut sets the deadline of row i of todo.
func (r *Run) shareOut(todo []row, i int) {
	if r.o.Brief {
		r.rowEnd = r.end
		return
	}
	all := 0
	for _, t := range todo[i:] {
		all += t.share
	}
	left := time.Until(r.end)
	r.rowEnd = time.Now().Add(left * time.Duration(todo[i].share) / time.Duration(max(all, 1)))
}

// rounds counts up to n, or as far as the row has time, but at least one.
func (r *Run) rounds(what string, n int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for i := range n {
			if i > 0 && time.Now().After(r.rowEnd) {
				r.leaveOut(fmt.Sprintf("%s, rounds %d to %d", what, i+1, n))
				return
			}
			if !yield(i) {
				return
			}
		}
	}
}

// over reports whether the budget is used up, and records that what is left out.
func (r *Run) over(what string) bool {
	if time.Now().Before(r.end) {
		return false
	}
	r.leaveOut(what)
	return true
}

// fits reports whether a row may begin, and otherwise records that it is left out.
func (r *Run) fits(row string) bool {
	if r.o.Brief && len(r.o.Rows) == 0 && time.Until(r.end) < briefTime(row) {
		r.leaveOut(row)
		return false
	}
	return !r.over(row)
}

func (r *Run) leaveOut(what string) {
	r.logf("%s: left out, the run has %v", what, r.o.Budget)
	r.Out.Absent[what] = fmt.Sprintf("out of time, the run has %v (-budget)", r.o.Budget)
}
