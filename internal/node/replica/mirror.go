package replica

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file has what the leader of a mirror does to its log. Package mirrorfetch brings the batches.

// mirrors are the partitions of mirrors that this broker leads. Its mu is the last lock that is taken.
type mirrors struct {
	mu      sync.Mutex
	led     map[*Partition]bool
	changed chan struct{}
}

// note is called after the role or the settings of partitions may have changed.
func (ms *mirrors) note(parts []*Partition) {
	ms.mu.Lock()
	defer ms.mu.Unlock()
	for _, p := range parts {
		switch {
		case p.mirror.Load() != nil && p.view.Load().leading(-1) == kerrors.None:
			ms.led[p] = true
		case ms.led[p]:
			delete(ms.led, p)
		default:
			continue
		}
		signal(ms.changed)
	}
}

// MirrorsChanged returns a channel that gets a value when the result of Mirrors may have changed.
func (m *Manager) MirrorsChanged() <-chan struct{} { return m.mirrors.changed }

// Mirrors returns the partitions of mirrors that this broker leads.
func (m *Manager) Mirrors() (led []Mirror) {
	m.mirrors.mu.Lock()
	defer m.mirrors.mu.Unlock()
	for p := range m.mirrors.led {
		v := p.view.Load()
		if s := p.mirror.Load(); s != nil && v.leading(-1) == kerrors.None {
			led = append(led, p.asMirror(v, s))
		}
	}
	return led
}

// mirrorOf returns nil for an ordinary topic.
func mirrorOf(cfg *topicConfig) *mirroring.Settings {
	if s := cfg.Mirror(); s.IsMirror() {
		return &s
	}
	return nil
}

// setMirror returns when no append that has seen the old settings is under way.
func (p *Partition) setMirror(s *mirroring.Settings) {
	if old := p.mirror.Load(); old == s || old != nil && s != nil && *old == *s {
		return
	}
	if p.view.Load().check() == kerrors.None { // an append may hang on a disk that has failed
		p.leadership.Lock()
		defer p.leadership.Unlock()
	}
	p.mirror.Store(s)
}

// refuseProducer returns the error for a producer's batch, or nil if the topic is no mirror.
func (p *Partition) refuseProducer() error {
	s := p.mirror.Load()
	if s == nil {
		return nil
	}
	switch source, isRolledBack := s.RolledBackTo(); {
	case isRolledBack:
		return kerrors.New(kerrors.PolicyViolation, "topic %s was rolled back to %s, and is read-only; write to that cluster",
			p.tp.Topic, source)
	case s.State == mirroring.Switching || s.State == mirroring.Stopped:
		return kerrors.New(kerrors.NotEnoughReplicas, "topic %s is a mirror of %s that is about to be promoted; try again",
			p.tp.Topic, s.Source)
	}
	return kerrors.New(kerrors.PolicyViolation, "topic %s is a mirror of %s, and takes no records until it is promoted; "+
		"write to the source", p.tp.Topic, s.Source)
}

// errNoMarkerNeeded means that a mirror has no transaction which the marker would end. A producer that was refused may
// have added the partition to its transaction all the same. Its coordinator must get an answer, and the marker must
// not take the offset of a record of the source.
var errNoMarkerNeeded = errors.New("the mirror has no such transaction")

// admitToMirror returns nil for an ordinary topic, and for a marker that ends a transaction of a stopped mirror. The
// caller holds p.leadership.
func (p *Partition) admitToMirror(v *view, in *log.AppendInput) error {
	s := p.mirror.Load()
	if s == nil {
		return nil
	}
	marker, err := record.Parse(in.Records)
	if in.Origin != record.OriginCoordinator || err != nil || !marker.IsControl() {
		return p.refuseProducer()
	}
	ends := func(e producerstate.Entry) bool { return e.ProducerID == marker.ProducerID() }
	switch {
	case p.confirm(v) != kerrors.None:
		return kerrors.NotLeaderOrFollower // its successor may have been promoted
	case !slices.ContainsFunc(v.log.Producers().InTransaction(), ends):
		return errNoMarkerNeeded
	case s.State != mirroring.Stopped:
		return kerrors.New(kerrors.PolicyViolation, "topic %s is a mirror, and its source ends its transactions", p.tp.Topic)
	}
	return nil
}

// Mirror is a partition for as long as this broker leads it in one leader epoch, as a mirror of one topic. Afterwards
// its methods return NOT_LEADER_OR_FOLLOWER. It can be compared, and be the key of a map.
type Mirror struct {
	p      *Partition
	epoch  int32
	Source string
	ID     mirroring.SourceID
}

func (p *Partition) asMirror(v *view, s *mirroring.Settings) Mirror {
	return Mirror{p: p, epoch: v.LeaderEpoch, Source: s.Source, ID: s.ID}
}

// TP returns the name of the partition.
func (mi Mirror) TP() types.TopicPartition { return mi.p.tp.TopicPartition() }

// Local returns the partition as it is now. It takes no lock.
func (mi Mirror) Local() (mirror.Local, error) {
	v := mi.p.view.Load()
	s := mi.p.mirror.Load()
	if s == nil || mi.p.asMirror(v, s) != mi || v.leading(-1) != kerrors.None {
		return mirror.Local{}, kerrors.NotLeaderOrFollower
	}
	return mirror.Local{
		State: s.State, Start: v.log.LogStartOffset(), End: v.log.LogEndOffset(), HighWatermark: v.log.HighWatermark(),
		UnderMinISR: v.UnderMinISR(),
	}, nil
}

// Tail reads what the answer to a question is compared with. The error may be ErrLoading.
func (mi Mirror) Tail(q mirror.Question) (mirror.Tail, error) {
	tail := mirror.Tail{LeaderEpoch: mi.epoch}
	err := Led{mi.p, mi.epoch}.with(func(l *log.Log) (err error) {
		for _, e := range l.Producers().InTransaction() {
			tail.InTransaction = append(tail.InTransaction, e.ProducerID)
		}
		if q.Compares {
			tail.Last, err = mi.p.batchAt(l, q.Offset)
		}
		return err
	})
	return tail, err
}

// batchAt returns the batch that holds offset, or nil if retention or compaction has removed it.
func (p *Partition) batchAt(l *log.Log, offset int64) (record.Batch, error) {
	got, err := p.readRecords(l, log.ReadInput{StartOffset: offset, MaxBytes: 1, UpperBound: offset + 1, MinOneBatch: true})
	defer got.Release()
	if kerrors.CodeOf(err) == kerrors.OffsetOutOfRange || err == nil && got.SizeBytes == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	buf := make([]byte, got.SizeBytes)
	var b record.Batch
	if _, err = got.Records.File.ReadAt(buf, got.Records.Pos); err == nil {
		b, err = record.Parse(buf)
	}
	if err == nil {
		err = b.Verify()
	}
	if err != nil {
		return nil, kerrors.New(kerrors.KafkaStorageError, "the last batch of the copy cannot be read: %v", err)
	}
	return b, nil
}

// ErrStepIsLate means that the state or the log has changed since the step was decided. Nothing was done.
var ErrStepIsLate = errors.New("the mirror has changed since its source was asked")

// Apply carries out a step that appends or starts again, and returns the log end. Like a producer with acks=all, it is
// refused while too few replicas are in sync, and on a disk that is short of space.
func (mi Mirror) Apply(s mirror.Step) (end int64, err error) {
	p := mi.p
	if l := p.view.Load().log; l != nil {
		time.Sleep(l.Disk().HoldBack(false))
	}
	p.awaitCut()
	p.following.Lock()
	defer p.following.Unlock()
	restarts := s.Action == mirror.StartAgain || record.Batch(s.Batches).BaseOffset() < s.End
	if restarts { // nobody may see the offsets in between
		p.leadership.Lock()
		defer p.leadership.Unlock()
	} else {
		p.leadership.RLock()
		defer p.leadership.RUnlock()
	}
	now, err := mi.Local()
	if err != nil || !s.Fits(now) {
		return now.End, ErrStepIsLate
	}
	v := p.view.Load()
	switch code := v.Admit(-1); code {
	case kerrors.None:
	case kerrors.NotEnoughReplicas:
		return now.End, kerrors.New(code, "the in-sync replicas are fewer than min.insync.replicas")
	default:
		return now.End, ErrStepIsLate
	}
	if restarts {
		err = p.startAgain(v, s)
	} else {
		err = p.appendCopies(v, s)
	}
	if vfs.IsShortage(err) {
		p.step((*partition.Core).AppendRefused)
	}
	return v.log.LogEndOffset(), err
}

func (p *Partition) appendCopies(v *view, s mirror.Step) error {
	marker, err := appendBatches(v, s.Batches)
	if v.log.LogEndOffset() > s.End {
		p.appended(v.log, len(s.Batches), marker)
	}
	return err
}

// appendBatches appends as a follower does, so nothing is held in memory and no limit for producers applies. If the log
// cannot make sense of a batch, it gets those before it.
func appendBatches(v *view, batches []byte) (marker bool, err error) {
	info, err := v.log.AppendAsFollower(batches, v.LeaderEpoch)
	if kerrors.CodeOf(err) != kerrors.CorruptMessage {
		return info.Marker, err
	}
	for b, malformed := range record.Batches(batches) {
		if malformed != nil {
			return marker, err
		}
		one, err := v.log.AppendAsFollower(b, v.LeaderEpoch)
		marker = marker || one.Marker
		if err != nil {
			return marker, err
		}
	}
	return marker, nil
}

// startAgain lets the log start where the source's does. The caller holds p.leadership exclusively.
func (p *Partition) startAgain(v *view, s mirror.Step) error {
	l := v.log
	var err error
	if s.Action == mirror.StartAgain {
		if l.LogStartOffset() < s.End {
			p.m.opts.Logger.Warn("the source of a starting mirror no longer has the records that come next; "+
				"the copy is dropped, and starts again at the source's log start", "partition", p.tp.TopicPartition().String(),
				"logStart", l.LogStartOffset(), "logEnd", s.End, "offset", s.Start)
		}
		err = l.TruncateFullyAndStartAt(s.Start)
	} else {
		err = startWithinBatch(v, s)
	}
	err = errors.Join(err, l.AssignLeaderEpoch(v.LeaderEpoch))
	p.step(func(c *partition.Core, now int64) partition.Effects { return c.StartedAgain(now, logEnds(l)) })
	p.m.waker.wake(p)
	return err
}

// startWithinBatch appends batches of which the first begins below the start of an empty log. The log moves back for
// it, and then gets its start again.
func startWithinBatch(v *view, s mirror.Step) error {
	l := v.log
	_, err := appendBatches(v, s.Batches)
	if l.LogEndOffset() < s.End {
		return errors.Join(err, l.TruncateFullyAndStartAt(s.End))
	}
	l.SetHighWatermark(s.End)
	return errors.Join(err, l.IncrementLogStartOffset(s.End), l.SaveLogStart())
}

// MirrorReport returns the part of a report that the partition knows itself, and for a mirror its Mirror. It returns
// false unless this broker leads the partition.
func (m *Manager) MirrorReport(tp types.TopicPartition) (Mirror, mirroring.Report, bool) {
	r := mirroring.Ordinary()
	p, code := m.local(tp)
	if code != kerrors.None {
		return Mirror{}, r, false
	}
	// The settings change only between appends. So the offsets, which are read after them, have all that was copied
	// in an earlier state.
	s := p.mirror.Load()
	v := p.view.Load()
	if v.leading(-1) != kerrors.None {
		return Mirror{}, r, false
	}
	p.mu.Lock()
	r.HighWatermark = p.core.Replicated()
	p.mu.Unlock()
	r.Start = v.log.LogStartOffset()
	r.LastStable = min(v.log.LastStableOffset(), r.HighWatermark)
	r.End = v.log.LogEndOffset()
	if s == nil {
		return Mirror{}, r, true
	}
	r.State = s.State
	r.Source = s.Source
	if s.State.Copies() {
		r.Link = mirroring.LinkConnecting
	}
	return p.asMirror(v, s), r, true
}
