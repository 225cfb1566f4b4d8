package sim

import (
	"encoding/binary"
	"io"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	format "github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// MirrorCounts says what has happened to mirrors.
type MirrorCounts struct {
	Copied, Holds, Restarts int
	// Late counts the answers that came when the mirror had been stopped.
	Late int
}

func (c *MirrorCounts) add(other MirrorCounts) {
	c.Copied += other.Copied
	c.Holds += other.Holds
	c.Restarts += other.Restarts
	c.Late += other.Late
}

// RunMirrors is like Run, in a cluster whose strict topic and replicated topic are mirrors.
func RunMirrors(seed uint64, trace io.Writer) (Result, error) {
	w := newWorld(seed, trace)
	w.mirrors = true
	return w.simulate(seed, func(w *world) {
		w.injectFaults(faults, changeMirrorState, changeMirrorState, loseAtSource, deleteAtSource, silenceSource)
		w.runFor(longestFaultMs)
		for _, t := range w.topics[:changingTopic] {
			t.source.mend()
		}
		w.awaitRecovery()
	})
}

// original is a record of a source, in a batch of its own.
type original struct {
	offset   int64
	previous *original
	batch    format.Batch
}

// source is the model of the cluster that a topic mirrors.
type source struct {
	t     *topic
	id    mirroring.SourceID
	epoch int32
	start int64
	log   []*original // from offset 0, also below start
	made  []*original // all that it ever had, by the number in their value
	// deleted is the highest start that it ever had.
	deleted       int64
	silentUntilMs int64
}

// makeMirror gives a new topic a source, and returns the settings for that.
func (t *topic) makeMirror() (settings []kmsg.CreateTopicsRequestTopicConfig) {
	t.source = &source{t: t, id: mirroring.SourceID{ClusterID: "old", TopicID: types.UUID{'s', byte(t.index)}}}
	t.source.grow()
	values := mirroring.Settings{Source: "old", ID: t.source.id, State: mirroring.Starting}.Values()
	for _, name := range mirroring.SettingNames() {
		settings = append(settings, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(values[name])})
	}
	return settings
}

func (t *topic) mirrorStateIn(im *image.Image) mirroring.State {
	state, _ := im.Configs.Value(image.ResourceTopic, t.name, mirroring.StateSetting)
	return mirroring.State(state)
}

func (s *source) end() int64 { return int64(len(s.log)) }

func (s *source) grow() {
	w := s.t.w
	o := &original{offset: s.end()}
	if o.offset > 0 {
		o.previous = s.log[o.offset-1]
	}
	b := format.NewBuilder(format.BuilderOptions{BaseOffset: o.offset, LeaderEpoch: s.epoch})
	b.Append(w.nowMs, nil, binary.BigEndian.AppendUint32(nil, uint32(len(s.made))))
	var err error
	o.batch, err = b.Build()
	w.must(err)
	s.log = append(s.log, o)
	s.made = append(s.made, o)
	w.after(w.between(0, pick[int64](w, 5, 100, 1500)), s.grow)
}

func (s *source) answer(epoch int32, offset int64) mirror.Answer {
	switch {
	case epoch != s.epoch:
		return mirror.Answer{Code: kerrors.FencedLeaderEpoch}
	case offset < s.start || offset > s.end():
		return mirror.Answer{Code: kerrors.OffsetOutOfRange}
	}
	a := mirror.Answer{LogStart: s.start, HighWatermark: s.end(), LastStable: s.end(), First: true}
	for _, o := range s.log[offset:min(s.end(), offset+s.t.w.shape.fetchRecords)] {
		a.Records = append(a.Records, o.batch...)
	}
	return a
}

// originalOf finds the record that a copied batch has.
func (s *source) originalOf(b format.Batch) (o *original) {
	for r, err := range b.Records(len(b)) {
		s.t.w.must(err)
		o = s.made[binary.BigEndian.Uint32(r.Value)]
	}
	return o
}

// continueCopy gives the source the history of the newest committed record, as a restored backup might.
func (s *source) continueCopy() {
	if s.t.newest == nil {
		return
	}
	s.t.w.note("the source of t%d gets back what the mirror has", int64(s.t.index))
	last := s.t.newest.content.(*original)
	s.log = make([]*original, last.offset+1)
	for o := last; o != nil; o = o.previous {
		s.log[o.offset] = o
	}
	s.start = min(s.start, last.offset)
	s.epoch++
}

// mend does for the rest of the run what an operator would do about each hold.
func (s *source) mend() {
	t := s.t
	t.setMirrorState(mirroring.Starting)
	t.eachReplica(func(r *replica) {
		if r.copy == nil || r.core.View().Role != partition.RoleLeader {
			return
		}
		switch hold, _ := r.copy.Hold(); hold {
		case mirroring.Diverged:
			s.continueCopy()
		case mirroring.Gone: // as mirror skip does
			t.w.after(100, func() { t.setMirrorState(mirroring.Following) })
			t.w.after(2500, func() { t.setMirrorState(mirroring.Starting) })
		default:
		}
	})
	t.w.after(5000, s.mend)
}

func (t *topic) setMirrorState(state mirroring.State) {
	t.w.note("an operator sets " + t.name + " to " + string(state))
	t.configure(mirroring.StateSetting, string(state))
}

func (w *world) anySource() *source { return pick(w, w.topics[:changingTopic]...).source }

func changeMirrorState(w *world, _ *node, durationMs int64) {
	t := w.anySource().t
	for range 3 {
		w.after(w.between(0, durationMs), func() {
			t.setMirrorState(pick(w, mirroring.Stopped, mirroring.Stopped, mirroring.Switching, mirroring.Starting))
			w.after(w.between(0, 1000), func() { t.setMirrorState(mirroring.Following) })
		})
	}
}

// loseAtSource is an unclean election there.
func loseAtSource(w *world, _ *node, durationMs int64) {
	s := w.anySource()
	end := max(s.start, s.end()-w.between(1, pick[int64](w, 2, 30)))
	w.note("the source of t%d loses its records from %d on", int64(s.t.index), end)
	s.log = slices.Clip(s.log[:end])
	s.epoch++
	w.after(durationMs, s.continueCopy)
}

func deleteAtSource(w *world, _ *node, _ int64) {
	s := w.anySource()
	s.start = max(s.start, s.end()-w.between(0, pick[int64](w, 2, 100)))
	s.deleted = max(s.deleted, s.start)
	w.note("the source of t%d starts at %d", int64(s.t.index), s.start)
}

func silenceSource(w *world, _ *node, durationMs int64) {
	w.anySource().silentUntilMs = w.nowMs + durationMs
}

// copier is the model of mirrorfetch, for one leader epoch of a partition.
type copier struct {
	*replica
	*mirror.Copy
	leaderEpoch, sourceEpoch int32
}

func (r *replica) startCopying(leaderEpoch int32) {
	r.copy = mirror.New()
	(&copier{replica: r, Copy: r.copy, leaderEpoch: leaderEpoch}).lookUp()
}

func (c *copier) local() mirror.Local {
	view := c.core.View()
	return mirror.Local{
		State: c.topic.mirrorStateIn(c.broker.image), Start: c.log.start, End: c.log.end(),
		HighWatermark: c.core.HighWatermark(), UnderMinISR: view.UnderMinISR(),
	}
}

// later plans an event that ends with the leader epoch.
func (c *copier) later(ms int64, do func()) {
	c.after(ms, func() {
		if view := c.core.View(); view.Serve(c.leaderEpoch, true) == kerrors.None {
			do()
		}
	})
}

// delayMs is the way to the source, or back.
func (c *copier) delayMs() int64 { return c.w.between(1, pick[int64](c.w, 20, 20, 400)) }

func (c *copier) lookUp() {
	s := c.topic.source
	c.sourceEpoch = s.epoch
	c.LookedUp(c.w.nowMs, s.id, 0, mirror.Found{ID: s.id, Partitions: 1})
	c.later(c.delayMs(), c.ask)
}

func (c *copier) ask() {
	s := c.topic.source
	q, wait := c.Next(c.w.nowMs, c.local())
	switch {
	case wait != mirror.NoWait:
		c.later(retryMs, c.ask)
	case c.w.nowMs < s.silentUntilMs:
		c.Failed(c.w.nowMs, mirroring.LinkSilent, "")
		c.later(requestTimeoutMs, c.lookUp)
	default:
		a := s.answer(c.sourceEpoch, q.Offset)
		c.later(c.delayMs(), func() {
			tail := mirror.Tail{LeaderEpoch: c.leaderEpoch}
			if last := c.log.at(c.log.end() - 1); last != nil {
				tail.Last = last.content.(*original).batch
			}
			c.take(c.Fetched(c.w.nowMs, q, a, c.local(), tail))
		})
	}
}

// take carries out a step, and goes on.
func (c *copier) take(step mirror.Step) {
	s := c.topic.source
	if hold, _ := c.Hold(); hold != "" {
		c.w.result.Mirrors.Holds++
	}
	switch step.Action {
	case mirror.Nothing:
	case mirror.LookUp:
		c.lookUp()
		return
	case mirror.AskBounds:
		if c.sourceEpoch != s.epoch {
			c.Refused(c.w.nowMs, kerrors.FencedLeaderEpoch)
			c.lookUp()
			return
		}
		start := s.start
		end := s.end()
		c.later(c.delayMs(), func() { c.take(c.Bounded(c.w.nowMs, start, end, c.local())) })
		return
	case mirror.Append, mirror.StartAgain:
		c.change(step)
	}
	c.later(c.delayMs(), c.ask)
}

// change is the model of replica.Mirror.Apply.
func (c *copier) change(step mirror.Step) {
	nowMs := c.w.nowMs
	view := c.core.View()
	switch refusal := view.Admit(-1); {
	case !step.Fits(c.local()):
		c.w.result.Mirrors.Late++
		c.Missed(nowMs)
	case refusal != kerrors.None:
		c.Applied(nowMs, step, c.log.end(), refusal)
	case nowMs < c.log.node.fullDiskUntilMs:
		c.settle(c.core.AppendRefused(nowMs))
		c.Applied(nowMs, step, c.log.end(), kerrors.KafkaStorageError)
	case step.Action == mirror.StartAgain:
		c.checkRestart(step.Start)
		c.log.restartAt(step.Start)
		c.log.epochs.AssignNoFlush(c.leaderEpoch, step.Start)
		c.settle(c.core.StartedAgain(nowMs, c.log.ends()))
		c.Applied(nowMs, step, c.log.end(), nil)
	default:
		for b, err := range format.Batches(step.Batches) {
			c.w.must(err)
			o := c.topic.source.originalOf(b)
			c.checkCopy(b, o)
			c.produce(-1, o)
		}
		c.Applied(nowMs, step, c.log.end(), nil)
	}
}

func (c *copier) checkCopy(b format.Batch, o *original) {
	t := c.topic
	c.w.result.Mirrors.Copied++
	last := c.log.at(c.log.end() - 1)
	switch {
	case t.mirrorStateIn(c.broker.image) == mirroring.Stopped:
		t.violated("n%d copies offset %d after the mirror was stopped", c.id(), o.offset)
	case o.offset != c.log.end() || b.PartitionLeaderEpoch() != c.leaderEpoch:
		t.violated("n%d copies offset %d to offset %d, in epoch %d", c.id(), o.offset, c.log.end(), b.PartitionLeaderEpoch())
	case last != nil && last.content != o.previous && last.offset >= t.source.deleted:
		t.violated("n%d continues the copy at offset %d with another history", c.id(), o.offset)
	}
}

// checkRestart lets the checks forget the records below start, if they may be dropped.
func (c *copier) checkRestart(start int64) {
	t := c.topic
	c.note("drops the copy that ends at %d, and starts again at %d", c.log.end(), start)
	c.w.result.Mirrors.Restarts++
	if state := t.mirrorStateIn(c.broker.image); state != mirroring.Starting {
		t.violated("n%d drops its copy in the state %s", c.id(), state)
	}
	t.skippedBelow = max(t.skippedBelow, start)
	if t.newest != nil && t.newest.offset < start {
		t.newest = nil
	}
	c.appends = nil
}
