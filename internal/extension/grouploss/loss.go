package grouploss

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
)

// How a Loss has ended. It is the Text of the finding_ended event.
const (
	Reprocessed  = "reprocessed"
	Acknowledged = "acknowledged"
	// Expected means that an operator has stated that the group skips records on purpose.
	Expected = "expected"
	// Deleted means that the group or the topic is gone.
	Deleted = "deleted"
	// Lapsed ends the warning about possibly lost records after a day.
	Lapsed = "lapsed"
	// Confirmed ends that warning because the records are now known to be lost.
	Confirmed = "confirmed"
	// NoData marks expired offsets that had only transaction markers and aborted records. That is no finding and has no
	// events. It is kept because the leader forgets it when it restarts.
	NoData = "no_data"
	// Unverified is no finding either, but the blind spot BrokerRestarted, which must outlast the next restart.
	Unverified = "unverified"
)

const (
	// maxRanges limits the ranges of a loss, and maxRangesPerPartition the open ones of one partition.
	maxRanges             = 1500
	maxRangesPerPartition = 4
	// maxLostCount keeps sums from overflowing, whatever a client commits or reports.
	maxLostCount = 1 << 44
	// warnMs is how long records stay possibly lost.
	warnMs = 24 * 3600_000
)

// AllPartitions is the Partition of a summary, which has the count of an idle group's expired records, but no offsets.
const AllPartitions = -1

// Loss is the finding that a group has lost records of one topic in one way. Further losses of that kind join it for
// as long as it is open.
type Loss struct {
	Kind    finding.Kind `json:"kind"`
	Group   string       `json:"group"`
	Topic   string       `json:"topic"`
	TopicID string       `json:"topic_id,omitempty"`
	// ChangedMs rises with each change of the ranges. EndedMs and Outcome are empty while the loss is open.
	StartedMs int64   `json:"started_ms"`
	ChangedMs int64   `json:"changed_ms"`
	EndedMs   int64   `json:"ended_ms,omitempty"`
	Outcome   string  `json:"outcome,omitempty"`
	Ranges    []Range `json:"ranges"`
	// Idle is true if the group had no consumers when it last lost records.
	Idle bool `json:"idle,omitempty"`
}

// Range says that Count of the offsets [From, To) of a partition are lost.
type Range struct {
	Partition int32 `json:"partition"`
	From      int64 `json:"from"`
	To        int64 `json:"to"`
	Count     int64 `json:"count"`
	// AtMs is when the range was found, or last affected by a reset.
	AtMs int64 `json:"at_ms"`
	// Holder is 1 + the member hash of the reporter that still has the records and may finish them, or 0.
	Holder int64 `json:"holder,omitempty"`
	// GivenUp is true if the application has said that it gave the records up.
	GivenUp bool `json:"given_up,omitempty"`
	// Rewound is true once the group has gone back to From or below. Done is true once it has reprocessed the range.
	Rewound bool `json:"rewound,omitempty"`
	Done    bool `json:"done,omitempty"`
	// Bound is empty in what earlier releases have stored. Use CountBound.
	Bound Bound `json:"bound,omitempty"`
	// Doubt is set in a loss of the kind finding.RecordsPossiblyLost.
	Doubt Doubt `json:"doubt,omitempty"`
}

// CountBound returns how Count relates to the records that are lost.
func (r *Range) CountBound() Bound { return cmp.Or(r.Bound, AtMost) }

// IsOpen reports whether somebody still has to reprocess or acknowledge the records.
func (l *Loss) IsOpen() bool { return l.Outcome == "" }

// isSkip reports whether a group that skips records on purpose is expected to have this loss.
func (l *Loss) isSkip() bool {
	isOther := func(r Range) bool {
		return r.Doubt == ConsumerGone || r.Doubt == DeletedUncommitted || r.Doubt == Aborted
	}
	return l.Kind == finding.RecordsSkipped || l.Kind == finding.RecordsPossiblyLost && !slices.ContainsFunc(l.Ranges, isOther)
}

// Key identifies the loss on all nodes, and in its events.
func (l *Loss) Key() string {
	key := fmt.Sprintf("%s/%s/%s/%d", l.Kind, l.Group, l.Topic, l.StartedMs)
	if l.Outcome == NoData || l.Outcome == Unverified {
		key += "/" + l.Outcome
	}
	return key
}

// ID is the name of the loss in history.AcknowledgedSetting.
func (l *Loss) ID() string {
	return (&history.Event{Kind: history.FindingStarted, Key: l.Key()}).LossID()
}

// Count returns the records that are lost and not reprocessed.
func (l *Loss) Count() (n int64) {
	for _, r := range l.Ranges {
		if !r.Done {
			n += r.Count
		}
	}
	return n
}

// Bound returns how Count relates to the records that are lost.
func (l *Loss) Bound() (b Bound) {
	for i := range l.Ranges {
		b = b.Plus(l.Ranges[i].CountBound())
	}
	return b
}

// WritesOff reports whether l is an acknowledged expiry that the commit of a partition has not passed. While the group
// has no consumers, what expires next is the same incident, and no new finding.
func (l *Loss) WritesOff(partition int32, committed int64) bool {
	covers := func(r Range) bool {
		return r.Partition == AllPartitions || r.Partition == partition && committed < r.To
	}
	return l.Kind == finding.RecordsExpired && l.Outcome == Acknowledged && slices.ContainsFunc(l.Ranges, covers)
}

// Event returns the finding_started event of an open loss, and the finding_ended event of any other.
func (l *Loss) Event() history.Event {
	e := history.Event{AtMs: l.StartedMs, Kind: history.FindingStarted, Key: l.Key(), Group: l.Group, Finding: &history.Finding{Kind: l.Kind}}
	if !l.IsOpen() {
		e.AtMs, e.Kind, e.Text = l.EndedMs, history.FindingEnded, l.Outcome
	}
	e.Finding.Bound = string(l.Bound())
	topic := history.Topic{Name: l.Topic, ID: l.TopicID}
	for _, r := range l.Ranges {
		e.Finding.Count += r.Count
		e.Finding.Cause = string(r.Doubt)
		if r.Partition != AllPartitions {
			topic.Partitions = append(topic.Partitions, history.Partition{Index: r.Partition, Offsets: &history.Offsets{From: r.From, To: r.To}})
		}
	}
	slices.SortStableFunc(topic.Partitions, func(a, b history.Partition) int { return int(a.Index) - int(b.Index) })
	e.Topics = []history.Topic{topic}
	return e
}

func (r *Range) overlaps(o Range) bool {
	return r.Partition == o.Partition && r.From < o.To && o.From < r.To
}

// reopens reports whether r claims the offsets of a finished range again, as when a hung record is then given up.
func (r *Range) reopens(o Range) bool {
	return o.Done && o.Partition == r.Partition && o.From == r.From && o.To == r.To
}

func (r *Range) isEmpty() bool { return r.Count <= 0 || r.From >= r.To }

func (r *Range) covers(o *Range) bool { return r.From <= o.From && o.To <= r.To }

// merge takes in another view of some of the same records, and keeps the bound true.
func (r *Range) merge(o Range) {
	isUpper, knowsMore := r.CountBound() == AtMost, o.CountBound() != AtMost && !r.covers(&o)
	switch {
	case o.covers(r) && (o.Count >= r.Count || isUpper && knowsMore):
		r.Count, r.Bound = o.Count, o.Bound
	case r.covers(&o) && r.Count >= o.Count:
	case isUpper || o.CountBound() == AtMost:
		r.Count, r.Bound = min(max(r.To, o.To)-min(r.From, o.From), maxLostCount), AtMost
	default:
		r.Count, r.Bound = max(r.Count, o.Count), AtLeast
	}
	r.From, r.To = min(r.From, o.From), max(r.To, o.To)
}

// countAs returns the count, or what bounds it from above if a sum is to be an upper bound.
func (r *Range) countAs(sum Bound) int64 {
	if sum == AtMost && r.Bound == AtLeast {
		return min(r.To-r.From, maxLostCount)
	}
	return r.Count
}

// add records a claim, and reports whether that has changed the loss. A claim that overlaps a range is a newer view of
// the same records, so their counts do not add up.
func (l *Loss) add(claim Range) bool {
	if claim.Partition != AllPartitions { // the offsets of a group that is back replace its summary
		l.Ranges = slices.DeleteFunc(l.Ranges, func(r Range) bool { return r.Partition == AllPartitions })
	}
	same := 0
	for i := range l.Ranges {
		r := &l.Ranges[i]
		switch {
		case r.Done || r.Partition != claim.Partition:
		case r.Partition == AllPartitions && claim.Count < 2*r.Count: // thousands of summaries must change rarely
			grown := claim.Count > r.Count && r.Bound == Exact
			if grown {
				r.Bound = AtLeast
			}
			return grown
		case r.overlaps(claim):
			before := *r
			r.merge(claim)
			l.absorb(i)
			return l.Ranges[min(i, len(l.Ranges)-1)] != before
		default:
			same++
		}
	}
	isFull := same >= maxRangesPerPartition || len(l.Ranges) >= maxRanges
	if isFull && same < 2 {
		return false
	}
	l.Ranges = append(slices.DeleteFunc(l.Ranges, claim.reopens), claim)
	if isFull {
		l.joinLowest(claim.Partition, claim.AtMs)
	}
	return true
}

// joinLowest makes one range of the two lowest in a partition. No other lies between them, so none is overlapped, and
// the newest can still be compared with its next claim.
func (l *Loss) joinLowest(partition int32, atMs int64) {
	var open []int
	for i, r := range l.Ranges {
		if r.Partition == partition && !r.Done {
			open = append(open, i)
		}
	}
	slices.SortFunc(open, func(i, j int) int { return cmp.Compare(l.Ranges[i].From, l.Ranges[j].From) })
	a, b := &l.Ranges[open[0]], l.Ranges[open[1]]
	bound := a.CountBound().Plus(b.CountBound())
	*a = Range{
		Partition: partition, From: a.From, To: max(a.To, b.To), Count: min(a.countAs(bound)+b.countAs(bound), maxLostCount),
		AtMs: atMs, GivenUp: a.GivenUp && b.GivenUp, Bound: bound, Doubt: b.Doubt,
	}
	l.Ranges = slices.Delete(l.Ranges, open[1], open[1]+1)
}

// addMissing adds those of some open ranges that the loss does not cover, and reports whether that has changed it.
func (l *Loss) addMissing(ranges []Range) (changed bool) {
	for _, r := range ranges {
		covers := func(own Range) bool { return own.Partition == r.Partition && own.covers(&r) }
		if !r.Done && r.Partition != AllPartitions && !slices.ContainsFunc(l.Ranges, covers) {
			changed = l.add(r) || changed
		}
	}
	return changed
}

// absorb removes the later ranges into which range i has grown.
func (l *Loss) absorb(i int) {
	r := &l.Ranges[i]
	rest := slices.DeleteFunc(l.Ranges[i+1:], func(o Range) bool {
		if o.Done || !r.overlaps(o) {
			return false
		}
		r.merge(o)
		return true
	})
	l.Ranges = l.Ranges[:i+1+len(rest)]
}
