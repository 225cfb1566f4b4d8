package line

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func took(ms int64) string { return words.Time(time.Duration(ms) * time.Millisecond) }

// QueueTotal adds up the lines of a share group.
type QueueTotal struct {
	// Waiting, Held, Retrying and Finishing are of the partitions that have a report, and Unfinished of the others.
	Waiting, Held, Retrying, Finishing, Unfinished int64
	GivenUp, Unlettered                            int64
	// Holders counts the workers that hold records.
	Holders int
	// Reported is false if it is not known for some partition what is held or was given up.
	Reported bool

	givenUpAgeMs int64
	notBegun     int64 // records of partitions that the group has never read
	full         int
	trouble      string
}

// TotalOfQueues adds up the lines of a share group.
func TotalOfQueues(lines []Line) QueueTotal {
	t, holders := QueueTotal{Reported: true, givenUpAgeMs: -1}, map[string]bool{}
	for i := range lines {
		l, q := &lines[i], lines[i].Queue
		t.Reported = t.Reported && (l.NoCommit || q.allLossesCounted())
		switch n, _ := l.Waiting().Get(); {
		case l.NoCommit:
			t.notBegun += n
			continue
		case !q.Begun():
			t.Unfinished += n
			continue
		}
		waiting, _ := l.Unread.Get()
		givenUp, _ := q.GivenUp.Get()
		unlettered, _ := q.Unlettered.Get()
		t.Waiting += waiting
		t.Held += q.Report.Held
		t.Retrying += q.Report.Retrying
		t.Finishing += q.Report.Letters + q.Report.Storing
		t.GivenUp += givenUp
		t.Unlettered += unlettered
		t.trouble = cmp.Or(t.trouble, q.Report.Trouble)
		if age, ok := q.GivenUpAgeMs.Get(); ok && (t.givenUpAgeMs < 0 || age < t.givenUpAgeMs) {
			t.givenUpAgeMs = age
		}
		if q.Report.Full {
			t.full++
		}
		for _, w := range q.Report.Workers {
			holders[w.Member] = true
		}
	}
	t.Holders = len(holders)
	return t
}

// amounts tells where the unfinished records are, and what was given up.
func (t *QueueTotal) amounts() string {
	var parts []string
	add := func(n int64, text string) {
		if n > 0 {
			parts = append(parts, words.Count(n)+" "+text)
		}
	}
	add(t.Waiting, "waiting")
	add(t.Held, "held by "+words.Of(t.Holders, "worker"))
	add(t.Retrying, "retrying")
	add(t.Finishing, "being finished")
	add(t.Unfinished, "unfinished")
	add(t.notBegun, "in partitions not yet started")
	if len(parts) == 0 {
		parts = []string{"nothing is unfinished"}
	}
	switch {
	case t.givenUpAgeMs < 0:
		add(t.GivenUp, "given up")
	case t.GivenUp == 1:
		add(t.GivenUp, "given up "+took(t.givenUpAgeMs)+" ago")
	default:
		add(t.GivenUp, "given up (the last "+took(t.givenUpAgeMs)+" ago)")
	}
	if !t.Reported {
		parts = append(parts, "what is held or given up is not reported")
	}
	return strings.Join(parts, ", ")
}

// summarizeQueue returns the summary of a share group. t has its lines, and topic is the worst of them.
func (t *total) summarizeQueue(topic Word, lines []Line) Summary {
	q := TotalOfQueues(lines)
	s := Summary{Bad, "", q.amounts()}
	switch topic {
	case Expired:
		s.Text = bounded(t.expired, lines, finding.RecordsExpired) + " deleted unfinished" + t.where()
	case Stalled:
		s.Text = "stalled for " + took(t.ageMs) + t.where()
	case Deserted:
		s.Text, s.Detail = t.deserted("worker"), s.Detail+", oldest "+took(t.ageMs)
	case TooSlow:
		s.Text = "too slow" + t.where()
	case GivenUp:
		s.Text = words.Of(q.Unlettered, "record") + " used up all deliveries without a dead letter" + t.where()
	case BeyondEnd, CommitAhead, Unstable, Unknown:
		return t.summary(topic)
	default:
		return t.summarizeQuietQueue(&q)
	}
	return s
}

func (t *total) summarizeQuietQueue(q *QueueTotal) Summary {
	switch amounts := q.amounts(); {
	case q.trouble != "":
		return Summary{Warning, "the broker cannot finish records: " + words.Name(q.trouble), amounts}
	case q.full > 0:
		return Summary{Warning, "full: no new record is delivered until others are finished", amounts}
	case t.gone:
		return Summary{Note, "no workers", amounts}
	case t.waiting == 0 && q.Reported && (q.givenUpAgeMs < 0 || q.givenUpAgeMs >= RecentMs):
		return Summary{Good, amounts, ""}
	case t.waiting == 0:
		return Summary{Note, amounts, ""}
	default:
		t.none = 0 // amounts has them
		return Summary{Note, amounts, t.trend()}
	}
}

// blockingInQueue is Blocking for a share group.
func (l *Line) blockingInQueue() (at Offset, what string) {
	q := l.Queue
	if i := slices.IndexFunc(l.Verdict, func(f Finding) bool { return f.Word == Stalled }); i >= 0 {
		return l.Verdict[i].Offset, "unfinished"
	}
	unfinished, _ := q.Unfinished.Get()
	unlettered, _ := q.Unlettered.Get()
	if l.Verdict.Has(GivenUp) && (unfinished == 0 || unlettered > 0) {
		for _, loss := range slices.Backward(q.Losses()) {
			if loss.Reason != sharereport.LossExpired && (unlettered == 0 || loss.Reason == sharereport.LossExhausted && !loss.Lettered) {
				return boundary.At(loss.Last), "given up"
			}
		}
	}
	if unfinished > 0 {
		return l.LatestStart().Or(l.Committed), "unfinished"
	}
	return Offset{}, ""
}

// moveInQueue is move for a share group. It returns "" for a word whose advice is that for every group.
func (l *Line) moveInQueue(f Finding) string {
	group := words.Shell(l.Group)
	switch f.Word {
	case CommitAhead:
		return fmt.Sprintf("the record at %v is finished and not known to be done. Tell what was accepted from what was given up (tidemark reconcile %s --group %s --effects ...)", l.Effect, l.Topic, group)
	case Expired:
		if l.hasLoss(finding.RecordsExpired) {
			return l.moveOfLoss(finding.RecordsExpired)
		}
		return "unfinished records were deleted, and the share group has moved past them. " + raiseRetention
	case Stalled:
		return l.stalledQueue(f)
	case Deserted:
		if l.Left {
			return l.waitingInQueue()
		}
		return fmt.Sprintf("the group has no workers: start them. If it is not used any more, delete it (tidemark queue delete %s)", group)
	case TooSlow:
		return "producers are faster than the workers. Add workers (they may outnumber the partitions), or speed them up"
	case GivenUp:
		return l.givenUp()
	case Full:
		return "the share group is at its limit of unfinished records. If they are being retried, fix the failures. If workers hold them, raise share.partition.max.record.locks"
	case Retrying:
		return "records were released or their locks expired, and they are being redelivered. Check the workers' logs"
	case Working:
		if q := l.Queue; q.Report.Trouble != "" {
			return l.stalledQueue(Finding{Offset: l.Position})
		}
		if l.Queue.Report.Held == 0 {
			return "the broker is finishing the records. No action is needed"
		}
		return "records are being processed. No action is needed"
	case Unread, Uncommitted:
		return l.waitingInQueue()
	case Committed, Idle:
		if !l.hidden() {
			return "no action is needed: all records are finished"
		}
	}
	return ""
}

func (l *Line) stalledQueue(f Finding) string {
	switch q := l.Queue; {
	case q.Begun() && q.Report.Trouble != "" && f.Offset == l.Position:
		return "the broker cannot finish the record, and tries again until this is fixed: " + words.Name(q.Report.Trouble)
	case q.Begun() && f.Offset == q.Longest:
		return "a worker keeps the record locked. Check its log, or stop it to release the record. If records may take this long, raise --stalled-after"
	case q.Begun():
		return "no worker is finishing records. Check that they still poll, and why they release records"
	}
	return fmt.Sprintf("the first unfinished offset stays at %v: a worker keeps that record, or none polls any more. Look at the workers' logs", f.Offset)
}

// givenUp advises about the records that are in the verdict. The letters of older ones say nothing about these.
func (l *Line) givenUp() string {
	redrive := fmt.Sprintf("send them again from the group's dead-letter topic (tidemark dlq redrive TOPIC --all), which its description names (tidemark queue describe %s)", words.Shell(l.Group))
	read := fmt.Sprintf("Read them before retention takes them (tidemark consume %s --partition %d --from OFFSET --count 1)", l.Topic, l.Partition)
	switch with, without := l.Queue.recentLetters(); {
	case !with:
		return "nobody gets these records again, and they have no dead letter. " + read + ", and give the group a dead-letter topic (docs/applications/queues.md)"
	case without:
		return "some of these records have no dead letter, and nobody gets them again. " + read + ". As for the others, fix what made them fail, and " + redrive
	}
	return "fix what made the records fail, and " + redrive
}

// recentLetters reports whether records were given up within RecentMs with a dead letter, and without one.
func (q *Queue) recentLetters() (with, without bool) {
	losses := slices.DeleteFunc(slices.Clone(q.Losses()), func(loss sharereport.Loss) bool { return loss.Reason == sharereport.LossExpired })
	lastAgeMs, _ := q.GivenUpAgeMs.Get()
	for _, loss := range losses {
		if lastAgeMs+losses[len(losses)-1].AtMs-loss.AtMs < RecentMs {
			with, without = with || loss.Lettered, without || !loss.Lettered
		}
	}
	return with, without
}

func (l *Line) waitingInQueue() string {
	switch group := words.Shell(l.Group); {
	case l.Left:
		return fmt.Sprintf("no worker reads the topic: subscribe to it again or, if that is meant, delete its offsets (tidemark queue delete %s --topic %s)", group, l.Topic)
	case l.Stopped():
		return "the group has no workers: start them"
	case l.NoCommit:
		return "the group has stored no start here, so it begins where its share.auto.offset.reset says, and by default skips these records"
	}
	return "no action is needed. If the lag keeps growing, add workers: they may outnumber the partitions"
}

// maxTold bounds the runs, the workers and the losses of an Account.
const maxTold = 5

// Account tells in sentences who holds what in a queue, and what it has given up. It begins with the run that has
// the offset first.
func (q *Queue) Account(first, nowMs int64) (out []string) {
	if !q.Begun() {
		return nil
	}
	runs := slices.Clone(q.Report.Runs)
	if i := slices.IndexFunc(runs, func(run sharereport.Run) bool { return run.First <= first && first <= run.Last }); i > 0 {
		runs = slices.Concat(runs[i:i+1], runs[:i], runs[i+1:])
	}
	for _, run := range runs[:min(len(runs), maxTold)] {
		out = append(out, TellRun(q.Report, run))
	}
	if len(runs) > maxTold || q.Report.MoreRuns {
		out = append(out, "more ranges are unfinished")
	}
	losses := q.Losses()
	for _, loss := range slices.Backward(losses[max(0, len(losses)-maxTold):]) {
		out = append(out, Offsets(loss.First, loss.Last)+": "+TellLoss(loss, nowMs))
	}
	if len(losses) > maxTold {
		out = append(out, "more ranges were lost before")
	}
	return out
}

// Offsets names a range of offsets.
func Offsets(first, last int64) string {
	if first == last {
		return fmt.Sprint("offset ", first)
	}
	return fmt.Sprintf("offsets %d to %d", first, last)
}

// TellRun describes unfinished records of a report.
func TellRun(report *sharereport.Report, run sharereport.Run) string {
	text := Offsets(run.First, run.Last) + " is "
	if run.First != run.Last {
		text = Offsets(run.First, run.Last) + " are "
	}
	switch run.State {
	case sharereport.RunHeld:
		who := run.Member
		if i := slices.IndexFunc(report.Workers, func(w sharereport.Worker) bool { return w.Member == run.Member }); i >= 0 {
			who = fmt.Sprintf("%s (%s)", report.Workers[i].ClientID, strings.TrimPrefix(report.Workers[i].Host, "/"))
		}
		if text += "held by " + words.Name(who) + " for " + took(run.HeldForMs); run.Renewals > 0 {
			text += ", renewed " + times(int(run.Renewals))
		}
		return fmt.Sprintf("%s, in delivery %d of %d", text, run.Deliveries, report.DeliveryLimit)
	case sharereport.RunRetrying:
		if text += fmt.Sprintf("waiting for delivery %d of %d", run.Deliveries+1, report.DeliveryLimit); run.DueInMs > 0 {
			text += ", due in " + took(run.DueInMs)
		}
		return text
	case sharereport.RunLetter:
		return text + "given up, and waiting for the dead letter to be written"
	case sharereport.RunStoring:
		return text + "finished, and waiting for that to be stored"
	}
	return text + "waiting for a worker"
}

// TellLoss says when and why records ended without being accepted.
func TellLoss(loss sharereport.Loss, nowMs int64) string {
	ago, letter := took(nowMs-loss.AtMs)+" ago", "no dead letter"
	if loss.Lettered {
		letter = "with a dead letter"
	}
	switch loss.Reason {
	case sharereport.LossExpired:
		return "deleted unfinished, noticed " + ago
	case sharereport.LossRejected:
		return fmt.Sprintf("rejected %s in delivery %d, %s", ago, loss.Deliveries, letter)
	}
	return fmt.Sprintf("given up %s after %s, %s", ago, words.Of(int(loss.Deliveries), "delivery"), letter)
}
