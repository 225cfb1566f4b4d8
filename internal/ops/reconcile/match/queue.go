package match

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/types"
)

// Queue is what a share group has done with the records of one partition.
type Queue struct {
	start   int64
	report  *types.QueueReport
	letters map[int64]bool
	// listed means that the notes have all that was given up from CompleteFrom on, and lettered that the
	// letters have the rest.
	listed, lettered bool
}

// NewQueue returns a queue whose first unfinished offset is start. report is the leader's, or nil. letters are
// the offsets that have a dead letter; they must be read after the other two.
func NewQueue(start int64, report *types.QueueReport, letters map[int64]bool) *Queue {
	q := &Queue{start: start, report: report, letters: letters}
	if report == nil || report.Notes == nil {
		return q
	}
	unlisted := report.Notes.GivenUp
	for _, loss := range report.Notes.Losses {
		if loss.Reason != types.LossExpired {
			unlisted -= loss.Last - loss.First + 1
		}
	}
	q.listed = unlisted == 0
	for offset := range letters {
		if offset >= report.Notes.CompleteFrom && q.finished(offset) && !q.noted(offset) {
			unlisted--
		}
	}
	q.lettered = unlisted == 0 // with more letters than that, some are from before a reset
	return q
}

// finished reports whether it is certain that nobody gets the record again.
func (q *Queue) finished(offset int64) bool {
	r := q.report
	if offset < q.start || r == nil || offset >= r.Delivered {
		return offset < q.start
	}
	i, _ := slices.BinarySearchFunc(r.Runs, offset, func(run types.QueueRun, offset int64) int {
		if run.Last < offset {
			return -1
		}
		return 1
	})
	if i == len(r.Runs) {
		return !r.MoreRuns
	}
	return offset < r.Runs[i].First
}

// noted reports whether the notes list the record as given up.
func (q *Queue) noted(offset int64) bool {
	return q.report != nil && q.report.Notes != nil && slices.ContainsFunc(q.report.Notes.Losses, func(l types.QueueLoss) bool {
		return l.Reason != types.LossExpired && l.First <= offset && offset <= l.Last
	})
}

// fate returns the class of a record without an effect, and what to say about it.
func (q *Queue) fate(offset int64) (_ Word, note string) {
	covered := q.report != nil && q.report.Notes != nil && offset >= q.report.Notes.CompleteFrom
	switch {
	case q.noted(offset) && !q.letters[offset]:
		return GivenUp, ""
	case q.letters[offset] && (q.noted(offset) || q.report == nil): // on Apache Kafka the start may trail
		return GivenUp, ", with a dead letter"
	case !q.finished(offset):
		return InHand, ""
	case covered && q.listed, covered && q.lettered && !q.letters[offset]:
		return NoEffect, ", accepted by a worker"
	case q.letters[offset]:
		return GivenUp, ", with a dead letter"
	case covered:
		return Undecided, " is finished; the leader does not remember whether it was accepted or given up"
	}
	return Undecided, " is below the start of the queue; the cluster does not tell whether it was accepted, given up or skipped"
}
