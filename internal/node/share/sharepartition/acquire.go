package sharepartition

import "github.com/tidemark-io/tidemark/internal/protocol/recordschema"

// Batch is the header of a record batch.
type Batch struct {
	First, Last int64
	// Skip is set if the group must not get it: a marker, an empty batch, or an aborted one.
	Skip bool
}

// Want says how much a fetch takes.
type Want struct {
	Holder     *Holder
	MaxRecords int64
	// BatchSize is the size from which a range takes no further batch. It counts if it is positive, and not with Exact.
	BatchSize int64
	// Exact keeps to MaxRecords. Otherwise the last batch is acquired to its end, within maxBeyondLocks.
	Exact bool
	// Beside is set if the fetch has other records of this queue already.
	Beside bool
}

// Acquired is a range of offsets that a fetch has got.
type Acquired struct {
	First, Last int64
	Deliveries  int16
}

// Delivery is the result of Acquire.
type Delivery struct {
	Ranges []Acquired
	// Batches are the indexes of those that have these offsets.
	Batches []int
	Count   int64
	// Alone is set if the records have failed often. The fetch must take no others from this queue, which
	// would fail with them.
	Alone bool
}

// Wanted returns the offset from which a fetch should read, or false if it would get nothing now.
func (q *Queue) Wanted(now Now) (int64, bool) {
	if q.writes.gate > q.writes.done {
		return 0, false
	}
	for i := range q.runs {
		if q.runs[i].free(now) {
			return q.runs[i].first, true
		}
	}
	return q.end, q.room() > 0
}

func (m *marks) free(now Now) bool {
	return m.state == recordschema.Available && m.write == 0 && m.dueMs <= now.TickMs
}

// Acquire takes what is available in batches. They are all that the log has from offset from on, as far
// as they go, and from is what Wanted has returned at some earlier time. What they leave out is a hole.
func (q *Queue) Acquire(now Now, w Want, from int64, batches []Batch) Delivery {
	a := acquisition{q: q, now: now, want: w, room: q.room()}
	if q.writes.gate > q.writes.done {
		return a.Delivery
	}
	for i, b := range batches {
		if a.done() || from > q.end {
			break
		}
		if q.pass(from, b.First-1); b.Skip {
			q.pass(max(from, b.First), b.Last)
		} else if before := a.Count; a.takeFrom(b, max(from, b.First)) > before {
			a.Batches = append(a.Batches, i)
		}
		from = max(from, b.Last+1)
	}
	q.merge()
	return a.Delivery
}

// pass finishes offsets that have no record to deliver. Those that somebody holds are left to that holder.
func (q *Queue) pass(first, last int64) {
	if first > last {
		return
	}
	if first <= q.end && len(q.runs) < maxRuns {
		q.extend(last, marks{state: recordschema.Available})
	}
	runs := q.within(first, last)
	for i := range runs {
		if runs[i].state == recordschema.Available {
			q.finish(&runs[i], recordschema.Archived)
		}
	}
}

// acquisition is one call of Acquire.
type acquisition struct {
	Delivery
	q       *Queue
	now     Now
	want    Want
	room    int64
	stopped bool
}

func (a *acquisition) done() bool { return a.stopped || a.Count >= a.want.MaxRecords }

// takeFrom acquires what it may of one batch, from first on, and returns the count so far.
func (a *acquisition) takeFrom(b Batch, first int64) int64 {
	q := a.q
	for at := max(first, q.start); at <= min(b.Last, q.end-1) && !a.stopped; {
		r := q.runs[q.find(at)]
		last := min(r.last, b.Last)
		if r.free(a.now) {
			a.take(at, min(last, at+a.most(b, r.deliveries)-1))
		}
		at = last + 1
	}
	if first <= q.end && q.end <= b.Last && !a.stopped && a.room > 0 {
		n := min(b.Last-q.end+1, a.most(b, 0), a.room+maxBeyondLocks)
		if a.want.Exact {
			n = min(n, a.room)
		}
		a.room -= n
		from := q.end
		q.extend(from+n-1, marks{state: recordschema.Available})
		a.take(from, from+n-1)
	}
	return a.Count
}

// most returns how many offsets of b may be taken that were delivered so often before.
//
// From half of the limit on, records are delivered without others, and in half as large a part of their
// batch each time. The last delivery is of one record. So a record that crashes its worker does not use up
// the deliveries of its neighbours (SharePartition.shouldThrottleRecordsDelivery). Kafka does not do this with a
// limit of 2, and gives up the neighbours too.
func (a *acquisition) most(b Batch, deliveries int16) int64 {
	n, limit := b.Last-b.First+1, a.q.Config.DeliveryLimit
	if suspectFrom := min(max(2, (limit+1)/2), limit-1); deliveries >= suspectFrom {
		if a.stopped = true; a.Count > 0 || a.want.Beside {
			return 0
		}
		a.Alone, n = true, max(1, n>>(deliveries-suspectFrom+1))
		if deliveries >= limit-1 {
			n = 1
		}
	}
	if a.want.Exact {
		n = min(n, a.want.MaxRecords-a.Count)
	}
	return n
}

// take acquires offsets of one available run.
func (a *acquisition) take(first, last int64) {
	if first > last {
		return
	}
	r := &a.q.within(first, last)[0]
	r.marks = marks{
		state: recordschema.Acquired, deliveries: min(r.deliveries, 1<<15-2) + 1, holder: a.want.Holder,
		sinceMs: a.now.TickMs, dueMs: a.now.TickMs + a.q.Config.LockMs,
	}
	a.Count += r.count()
	if n := len(a.Ranges); n > 0 && a.want.continues(a.Ranges[n-1], r) {
		a.Ranges[n-1].Last = last
		return
	}
	a.Ranges = append(a.Ranges, Acquired{first, last, r.deliveries})
}

// continues reports whether the run next becomes a part of the range before it (SharePartition.createBatches).
func (w *Want) continues(before Acquired, next *run) bool {
	full := w.BatchSize > 0 && !w.Exact && before.Last-before.First+1 >= w.BatchSize
	return !full && before.Last+1 == next.first && before.Deliveries == next.deliveries
}
