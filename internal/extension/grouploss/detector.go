package grouploss

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/companion"
	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// forgetMs is how long a group may be missing from the samples. Idle groups are sampled every five minutes.
	forgetMs = 12 * 60_000
	// blindMs is how long the blind spot of an active group outlasts its last sample.
	blindMs = 2 * 60_000
	// These estimate the memory of a Detector.
	trackBytes, commitMarkBytes, reportMarkBytes = 200, 140, 500
)

// Now is the present. SteadyMs is from the monotonic clock of this process, and measures every timeout. It must be
// above a day. WallMs dates the findings, and tells which groups are too old to deserve attention.
type Now struct{ WallMs, SteadyMs int64 }

// Detector finds lost records, and enters them in a Ledger.
type Detector struct {
	// MaxBytes limits its memory. Idle groups get half of it, and are still checked for expiry without any.
	MaxBytes  int
	sizeBytes int
	tracks    map[series.Key]*track
	blind     map[series.Key]blindness // the next sample of the key replaces it
}

// track is what the detector remembers about a group in a topic.
type track struct {
	topicID   types.UUID
	sizeBytes int
	// These say when the coordinator took the group over, and when it was last sampled, had members, and moved a commit.
	loadedMs, seenMs, occupiedMs, movedMs int64
	loadedAt                              int64
	// joins is true if its consumers are members, and inBacklog if one of its commits is below a horizon.
	joins, inBacklog bool
	// clients are those of the last sample, and formerClients those from before the group was deleted.
	clients, formerClients []uint32
	marks                  map[int32]*mark
	reporters              map[int32][]*reporter // for a companion
}

// check is the examination of one sample.
type check struct {
	detector *Detector
	ledger   *Ledger
	now      Now
	sample   *series.Sample
	track    *track
	key      series.Key
	of       subject
	// idle is true if the group has no consumers, and skips if it skips records on purpose.
	idle, skips bool
	// isFull is set when the ledger has no room for a claim.
	isFull bool

	// These describe the partition at hand. sent has the runs of all clients, and own those of the group.
	part *series.Offsets
	mark *mark
	sent *readerreport.Sent
	own  []readerreport.Run
}

// Observe takes the samples of one round. skips reports whether a group skips records on purpose.
func (d *Detector) Observe(lg *Ledger, now Now, samples []series.Sample, skips func(group string) bool) {
	lg.End(now, func(l *Loss) string {
		if !slices.ContainsFunc(l.Ranges, func(r Range) bool { return !isSkip(l.Kind, r.Doubt) }) && skips(l.Group) {
			return Expected
		}
		return ""
	})
	assigned := map[string]bool{}
	for _, s := range samples {
		assigned[s.Group] = assigned[s.Group] || slices.ContainsFunc(s.Partitions, func(o series.Offsets) bool { return o.Owner != nil })
	}
	var companions []*check
	for i := range samples {
		s := &samples[i]
		group, isCompanion := companion.GroupOf(s.Group)
		if group == "" || mirroring.IsNotesGroup(s.Group) {
			continue
		}
		c := &check{detector: d, ledger: lg, now: now, sample: s, key: series.Key{Group: group, Topic: s.Topic, Companion: isCompanion}, skips: skips(group)}
		c.begin()
		lg.coalesce(c.of)
		switch {
		case s.Share:
			c.checkQueues()
		case isCompanion:
			companions = append(companions, c)
		default:
			c.checkCommits(assigned[s.Group])
		}
	}
	for _, c := range companions { // after the commits, because a reset explains reports
		c.checkReports()
	}
	maps.DeleteFunc(d.blind, func(_ series.Key, b blindness) bool { return b.untilMs < now.SteadyMs })
	for key, tr := range d.tracks {
		if now.SteadyMs-tr.seenMs > forgetMs {
			d.sizeBytes -= tr.sizeBytes
			delete(d.tracks, key)
		}
	}
}

// begin finds the track of the sample. If there is no room for it, it lasts only for this round.
func (c *check) begin() {
	d, s := c.detector, c.sample
	if c.of = (subject{Group: c.key.Group, Topic: s.Topic}); !s.TopicID.IsZero() {
		c.of.TopicID = s.TopicID.String()
	}
	if c.track = d.tracks[c.key]; c.track == nil {
		c.track = &track{marks: map[int32]*mark{}, reporters: map[int32][]*reporter{}}
	}
	c.track.see(s, c.now)
	// Apache Kafka does not say when a group committed, so a consumer that joins no group must be seen to commit.
	undated := !c.key.Companion && !s.Share && !slices.ContainsFunc(s.Partitions, func(o series.Offsets) bool { return o.CommitMs > 0 })
	if c.idle = s.IsIdle(c.now.WallMs); undated && s.Members == 0 {
		c.idle = c.track.joins || c.since(c.track.movedMs) >= series.DormantAfterMs
	}
	delete(d.blind, c.key)
	if !d.keep(c) && (!c.idle || undated) {
		c.cannotSee(MonitorFull)
	}
}

func (tr *track) see(s *series.Sample, now Now) {
	if !s.TopicID.IsZero() && !tr.topicID.IsZero() && tr.topicID != s.TopicID {
		// The group has to read all of a re-created topic, so a consumer that goes on at its old position skips records.
		clear(tr.reporters)
		for _, m := range tr.marks {
			*m = mark{}
		}
	}
	if tr.loadedAt != s.Committers.LoadedAt {
		tr.loadedAt, tr.loadedMs = s.Committers.LoadedAt, now.SteadyMs
		if tr.loadedAt > 0 && !companion.Is(s.Group) { // another coordinator has had the group in between
			clear(tr.marks)
		}
	}
	if len(tr.clients) > 0 && !slices.Contains(s.Committers.Clients, tr.clients[len(tr.clients)-1]) {
		tr.formerClients = tr.clients
	}
	if s.Members > 0 {
		tr.occupiedMs = now.SteadyMs
	}
	tr.topicID, tr.clients, tr.seenMs = cmp.Or(s.TopicID, tr.topicID), s.Committers.Clients, now.SteadyMs
	tr.joins = s.Committers.Joins || s.Members > 0 || tr.joins && len(tr.clients) == 0
}

func (d *Detector) keep(c *check) bool {
	tr, markBytes, maxBytes := c.track, commitMarkBytes, d.MaxBytes
	if c.key.Companion {
		markBytes = reportMarkBytes
	}
	if c.idle {
		maxBytes /= 2
	}
	d.sizeBytes -= tr.sizeBytes
	tr.sizeBytes = trackBytes + len(c.key.Group) + len(c.key.Topic) + max(len(tr.marks), len(c.sample.Partitions))*markBytes
	if d.sizeBytes+tr.sizeBytes > maxBytes {
		delete(d.tracks, c.key)
		return false
	}
	assign(&d.tracks, c.key, tr)
	d.sizeBytes += tr.sizeBytes
	return true
}

// assign sets a key of a map that may be nil.
func assign[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (c *check) since(steadyMs int64) int64 { return c.now.SteadyMs - steadyMs }

// claim enters records in the ledger. With a doubt, they are only possibly lost.
func (c *check) claim(kind finding.Kind, r Range) {
	if r.Doubt != "" {
		kind = finding.RecordsPossiblyLost
	}
	isWanted := !r.isEmpty() && !(c.skips && isSkip(kind, r.Doubt))
	if isWanted && !c.ledger.claim(c.now, entry{subject: c.of, Kind: kind, Idle: c.idle, Range: r}) {
		c.isFull = true
		c.cannotSee(LedgerFull)
	}
}

// update calls change for each open entry of the partition. It ends those to which that gives an outcome.
func (c *check) update(change func(*entry)) {
	for _, was := range c.ledger.find(c.of, func(e *entry) bool { return e.isOpen() && e.Partition == c.part.Partition }) {
		e := was
		if change(&e); !e.isOpen() {
			c.ledger.end(c.now, e.Outcome, was)
		} else if e != was {
			e.AtMs = c.now.WallMs
			c.ledger.put(e)
		}
	}
}
