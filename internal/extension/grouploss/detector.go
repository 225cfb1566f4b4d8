package grouploss

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// forgetMs is how long a group may be missing from the samples. Idle groups are sampled every five minutes.
	forgetMs = 12 * 60_000
	// blindMs is how long the blind spot of an active group outlasts its last sample, and restartedMs how long a commit
	// that could not be verified is mentioned.
	blindMs, restartedMs = 2 * 60_000, 3600_000
	maxBlindSpots        = 10_000
	// These estimate the memory of a Detector.
	trackBytes, commitMarkBytes, reportMarkBytes = 200, 140, 400
)

// Detector finds lost records, and enters them in a Ledger.
type Detector struct {
	// MaxBytes limits its memory. Idle groups get half of it, and are still checked for expiry without any.
	MaxBytes  int
	sizeBytes int
	tracks    map[series.Key]*track
	blind     map[BlindSpot]int64 // until when
}

// track is what the detector remembers about a group in a topic.
type track struct {
	topicID         types.UUID
	firstMs, seenMs int64
	sizeBytes       int
	joins           bool  // it has had members
	movedMs         int64 // when a commit was last seen to advance
	commits         map[int32]*commitMark
	reporters       map[int32][]*reporter // instead of commits, for a companion
}

// check is the examination of one sample.
type check struct {
	*series.Sample
	*track
	detector *Detector
	ledger   *Ledger
	nowMs    int64
	of       Loss // names the losses, except for their kind
	skips    bool
	// refused is set when the ledger has no room for a claim.
	refused bool
	// isKept is true if there is room for the track. ranLately is true if the group has lately had a consumer.
	isKept, ranLately bool
}

// Observe takes the samples of one round. skips reports whether a group skips records on purpose.
func (d *Detector) Observe(lg *Ledger, nowMs int64, samples []series.Sample, skips func(group string) bool) {
	lg.End(nowMs, func(l *Loss) string {
		switch {
		case l.isSkip() && skips(l.Group):
			return Expected
		case l.Kind == finding.RecordsPossiblyLost && nowMs-l.ChangedMs > warnMs && l.ChangedMs > 0:
			return Lapsed
		}
		return ""
	})
	assigned := map[string]bool{}
	for i := range samples {
		if slices.ContainsFunc(samples[i].Partitions, func(o series.Offsets) bool { return o.Owner != nil }) {
			assigned[samples[i].Group] = true
		}
	}
	busy := map[reporterKey]bool{}
	var companions []*check
	for i := range samples {
		s := &samples[i]
		group, isCompanion := companion.GroupOf(s.Group)
		if group == "" || mirroring.IsNotesGroup(s.Group) {
			continue
		}
		c := d.begin(lg, nowMs, s)
		c.skips = skips(group)
		switch {
		case s.Share:
			c.seeQueues()
		case isCompanion:
			c.seeReports(busy)
			companions = append(companions, c)
		default:
			c.seeCommits(assigned[s.Group])
		}
	}
	for _, c := range companions {
		c.findUnfinished(busy)
	}
	d.forget(nowMs)
}

func (d *Detector) forget(nowMs int64) {
	maps.DeleteFunc(d.blind, func(_ BlindSpot, untilMs int64) bool { return untilMs < nowMs })
	maps.DeleteFunc(d.tracks, func(_ series.Key, tr *track) bool {
		forget := nowMs-tr.seenMs > forgetMs || nowMs < tr.seenMs
		if forget {
			d.sizeBytes -= tr.sizeBytes
		}
		return forget
	})
}

// begin returns the check of a sample. If there is no room for its track, that lasts only for this round.
func (d *Detector) begin(lg *Ledger, nowMs int64, s *series.Sample) *check {
	key := series.Key{Topic: s.Topic}
	key.Group, key.Companion = companion.GroupOf(s.Group)
	c := &check{Sample: s, track: d.tracks[key], detector: d, ledger: lg, nowMs: nowMs}
	c.of = Loss{Group: key.Group, Topic: s.Topic, StartedMs: nowMs, Idle: s.IsIdle(nowMs)}
	if !s.TopicID.IsZero() {
		c.of.TopicID = s.TopicID.String()
	}
	if c.track == nil {
		c.track = &track{firstMs: nowMs, commits: map[int32]*commitMark{}}
	}
	if !s.TopicID.IsZero() {
		if !c.topicID.IsZero() && c.topicID != s.TopicID {
			c.startOver()
		}
		c.topicID = s.TopicID
	}
	c.seenMs = nowMs
	// Apache Kafka does not say when a group committed, so a consumer that joins no group must be seen to commit.
	undated := !key.Companion && !s.Share && !slices.ContainsFunc(s.Partitions, func(o series.Offsets) bool { return o.CommitMs > 0 })
	if undated && s.Members == 0 {
		c.of.Idle = c.joins || nowMs-c.movedMs >= series.DormantAfterMs
	}
	for _, cause := range []Cause{MonitorFull, TooManyReaders, OldBroker, SharedClientID, CommitterDoesNotFetch} {
		if !key.Companion {
			delete(d.blind, BlindSpot{key.Group, s.Topic, cause})
		}
	}
	if c.isKept = d.keep(key, c); !c.isKept && (!c.of.Idle || undated) {
		c.cannotSee(MonitorFull)
	}
	return c
}

func (d *Detector) keep(key series.Key, c *check) bool {
	markBytes, maxBytes := commitMarkBytes, d.MaxBytes
	if key.Companion {
		markBytes = reportMarkBytes
	}
	if c.of.Idle {
		maxBytes /= 2
	}
	sizeBytes := trackBytes + len(key.Group) + len(key.Topic) + max(len(c.commits), len(c.Partitions))*markBytes
	d.sizeBytes -= c.sizeBytes
	if d.sizeBytes+sizeBytes > maxBytes {
		delete(d.tracks, key)
		return false
	}
	if d.tracks == nil {
		d.tracks = map[series.Key]*track{}
	}
	d.tracks[key], c.sizeBytes = c.track, sizeBytes
	d.sizeBytes += sizeBytes
	return true
}

// startOver is called for a topic that was re-created. The group still has to read all of it, so a consumer that goes
// on at its old position skips records.
func (tr *track) startOver() {
	tr.reporters = nil
	for _, m := range tr.commits {
		*m = commitMark{seen: true}
	}
}

// claim enters records in the ledger.
func (c *check) claim(kind finding.Kind, r Range) {
	if r.Doubt != "" {
		kind = finding.RecordsPossiblyLost
	}
	of := c.of
	of.Kind, of.Ranges = kind, []Range{r}
	if r.isEmpty() || c.skips && of.isSkip() {
		return
	}
	if of.Ranges = nil; !c.ledger.claim(of, r) {
		c.refused = true
		c.cannotSee(LedgerFull)
	}
}

func (c *check) cannotSee(cause Cause) {
	forMs := int64(blindMs)
	if c.of.Idle {
		forMs = forgetMs
	}
	c.detector.CannotSee(BlindSpot{c.of.Group, c.Topic, cause}, c.nowMs+forMs)
}

// CannotSee adds a blind spot. If there are too many, it concerns all groups.
func (d *Detector) CannotSee(spot BlindSpot, untilMs int64) {
	if d.blind == nil {
		d.blind = map[BlindSpot]int64{}
	}
	if _, known := d.blind[spot]; !known && len(d.blind) >= maxBlindSpots {
		spot = BlindSpot{Cause: spot.Cause}
	}
	d.blind[spot] = untilMs
}

// BlindSpots returns its own and those of a ledger, in order.
func (d *Detector) BlindSpots(lg *Ledger, nowMs int64) []BlindSpot {
	spots := slices.Collect(maps.Keys(d.blind))
	for _, e := range lg.entries() {
		if e.Outcome == Unverified && nowMs-e.ChangedMs < restartedMs {
			spots = append(spots, BlindSpot{e.Group, e.Topic, BrokerRestarted})
		}
	}
	if lg.openBytes[activeShare] > shareBytes[activeShare]/100*99 { // an earlier coordinator may have been refused
		spots = append(spots, BlindSpot{Cause: LedgerFull})
	}
	return slices.SortedFunc(slices.Values(spots), func(a, b BlindSpot) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Cause, b.Cause))
	})
}
