package sharepartition

import (
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// maxWorkers is how many workers a report lists. A group has no more members.
const maxWorkers = 1000

// Report describes the queue for an operator. end is the first offset that the group may not read yet.
func (q *Queue) Report(now Now, end int64) *types.QueueReport {
	rep := &types.QueueReport{
		Start: q.start, Delivered: q.end, End: max(end, q.end), Waiting: max(0, end-q.end),
		Full: end > q.end && q.room() == 0, DeliveryLimit: q.Config.DeliveryLimit, Notes: q.copyNotes(),
	}
	counts := map[types.RunState]*int64{
		types.RunHeld: &rep.Held, types.RunRetrying: &rep.Retrying, types.RunWaiting: &rep.Waiting, types.RunLetter: &rep.Letters, types.RunStoring: &rep.Storing,
	}
	workers := map[string]int{}
	for i := range q.runs {
		r := &q.runs[i]
		if r.finished() && r.write == 0 {
			rep.Finished += r.count()
			continue
		}
		shown := r.describe(now)
		*counts[shown.State] += r.count()
		if rep.MoreRuns = len(rep.Runs) == types.MaxQueueRuns; !rep.MoreRuns {
			rep.Runs = append(rep.Runs, shown)
		}
		if r.holder == nil {
			continue
		}
		if at, listed := workers[r.holder.Member]; listed {
			w := &rep.Workers[at]
			if w.Held += r.count(); shown.HeldForMs > w.HeldForMs {
				w.Oldest, w.HeldForMs = r.first, shown.HeldForMs
			}
		} else if len(workers) < maxWorkers {
			workers[r.holder.Member] = len(rep.Workers)
			rep.Workers = append(rep.Workers, types.QueueWorker{
				Member: r.holder.Member, ClientID: r.holder.ClientID, Host: r.holder.Host, Held: r.count(), Oldest: r.first, HeldForMs: shown.HeldForMs,
			})
		}
	}
	return rep
}

func (r *run) describe(now Now) types.QueueRun {
	shown := types.QueueRun{First: r.first, Last: r.last, Deliveries: r.deliveries, DueInMs: max(0, r.dueMs-now.TickMs)}
	switch {
	case r.finished():
		shown.State = types.RunStoring
	case r.state == recordschema.Archiving:
		shown.State = types.RunLetter
	case r.holder != nil:
		shown.State, shown.Member, shown.HeldForMs, shown.Renewals = types.RunHeld, r.holder.Member, now.TickMs-r.sinceMs, r.renewals
	case r.deliveries > 0:
		shown.State = types.RunRetrying
	default:
		shown.State = types.RunWaiting
	}
	return shown
}
