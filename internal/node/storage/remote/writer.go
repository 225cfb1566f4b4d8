package remote

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

// slicesAtOnce is how many slices one manifest adds at most. Local segments go only after it.
const slicesAtOnce = 4

// writer changes the bucket for the leader of one epoch. Only the goroutine of its Partition uses it.
type writer struct {
	p     *Partition
	epoch int32

	// base is the newest manifest, or nil until it has been read and found to agree.
	base *sighting
	// last belongs to the last slice of base. It is nil until it is needed.
	last    *tier.Meta
	counted bool // base counts
	claimed bool // base was read after the claim of this epoch
	// pending is the manifest that may have been written, and is not known to count.
	pending *draft

	described    []byte    // the topic, as this leader has written it
	waitingSince time.Time // zero while the bucket has all records
	trash        trash
}

// draft is the manifest after base.
type draft struct {
	*tier.Manifest
	last *tier.Meta
}

func newWriter(p *Partition, epoch int32) *writer {
	return &writer{p: p, epoch: epoch, trash: trash{sweepAt: time.Now().Add(sweepInterval)}}
}

// errDeposed ends a round whose replica has changed its role.
var errDeposed = errors.New("this broker no longer leads")

// work is the round of a leader that serves.
func (w *writer) work(ctx context.Context) error {
	for {
		r := w.p.host.Replica()
		if !r.Leads || r.LeaderEpoch != w.epoch || r.Log == nil || r.Config.RemoteLogID != w.p.id {
			return nil
		}
		more, err := w.step(ctx, r)
		if errors.Is(err, errDeposed) {
			return nil
		}
		if err != nil || !more {
			return err
		}
		r.Log.ApplyRetention()
	}
}

// step does the next thing that is due. more is false if that was nothing.
func (w *writer) step(ctx context.Context, r Replica) (more bool, err error) {
	due, err := w.uploadIsDue(r) // first, so that the age of the backlog grows while the store fails
	switch {
	case err != nil:
		return false, err
	case w.pending != nil:
		return true, w.commit(ctx)
	case w.base == nil:
		return true, w.read(ctx, r.Log)
	}
	if err := w.settle(ctx, r); err != nil {
		return false, err
	}
	if !due && !w.owesManifest(r.Log) {
		return false, w.tidy(ctx)
	}
	if !w.claimed {
		w.base = nil
		if err := w.claim(ctx); err != nil {
			return false, err
		}
		return true, w.read(ctx, r.Log)
	}
	return w.change(ctx, r)
}

// claim follows rule 1. Whatever was read before it is no ground for a change.
func (w *writer) claim(ctx context.Context) error {
	if err := w.describe(ctx); err != nil {
		return err
	}
	b := w.p.bucket
	if err := b.store.Put(ctx, b.manifestKey(tier.Name{Epoch: w.epoch}), objstore.Bytes(nil)); err != nil {
		return err
	}
	w.claimed = true
	w.trash.sweepAt = time.Time{} // the leader before may have left orphans
	return nil
}

// look reads the newest manifest, and checks that no later leader has been there.
func (w *writer) look(ctx context.Context) (*sighting, error) {
	seen, err := w.p.look(ctx)
	if err != nil {
		return nil, err
	}
	if theirs, ok := seen.listing.Fences(w.epoch); ok {
		return nil, fenced(theirs, w.epoch)
	}
	return seen, nil
}

// read makes the newest manifest the base, if rule 4 allows that.
func (w *writer) read(ctx context.Context, l *log.Log) error {
	seen, err := w.look(ctx)
	if err != nil {
		return err
	}
	state, err := compare(l, seen.Manifest)
	if err != nil {
		return err
	}
	if !seen.Agrees(state) {
		return disagrees(seen.Manifest)
	}
	if w.counted, err = w.p.bucket.counts(ctx, seen); err != nil {
		return err
	}
	w.base = seen
	w.last = nil
	return nil
}

func (w *writer) lastMeta(ctx context.Context) (*tier.Meta, error) {
	if w.last != nil {
		return w.last, nil
	}
	last, err := w.p.bucket.lastMeta(ctx, w.base.Manifest)
	if isDamage(err) { // it must not stop all later uploads
		w.p.logger.Error("the producers of the last slice are lost; later slices begin without them", "error", err)
		last, err = &tier.Meta{Last: w.base.Last}, nil
	}
	w.last = last
	return last, err
}

// settle tells the log what the base covers, and applies retention to the slices.
func (w *writer) settle(ctx context.Context, r Replica) error {
	l := r.Log
	noted := l.Tiered()
	if w.counted && w.base.End() > 0 && (noted.Last != w.base.Last || noted.RemoteBytes != w.base.SizeBytes()) {
		last, err := w.lastMeta(ctx)
		if err != nil {
			return err
		}
		if err := w.p.adopt(l, w.base.Manifest, last); err != nil {
			return err
		}
	}
	start := w.base.LogStart
	if r.Config.CleanupDelete {
		waitingBytes, err := l.BytesFrom(max(w.base.End(), l.LogStartOffset()))
		if err != nil {
			return local(err)
		}
		limits := tier.Retention{Bytes: r.Config.RetentionBytes, Ms: r.Config.RetentionMs}
		start = w.base.RetainedStart(limits, waitingBytes, time.Now().UnixMilli())
	}
	// Beyond its last batch, the manifest's log start may be that of another history.
	if start = min(start, w.base.End()); start > l.LogStartOffset() {
		if err := w.p.host.RaiseStart(w.epoch, start); err != nil {
			return local(err)
		}
	}
	return local(l.SaveLogStart())
}

// owesManifest reports whether a manifest is due although it would add no slice.
func (w *writer) owesManifest(l *log.Log) bool {
	if len(w.base.Slices) == 0 {
		return false
	}
	sweeps := !w.claimed && w.trash.sweepIsDue()
	return !w.counted || sweeps || l.SavedLogStartOffset() > w.base.LogStart
}

// change uploads what is due, and writes the next manifest.
func (w *writer) change(ctx context.Context, r Replica) (changed bool, err error) {
	last, err := w.lastMeta(ctx)
	if err != nil {
		return false, err
	}
	next := &draft{Manifest: w.base.StartingAt(r.Log.SavedLogStartOffset()), last: last}
	failure := w.addSlices(ctx, r, next)
	if next.End() == w.base.End() && !w.owesManifest(r.Log) {
		return false, failure
	}
	// A truncation may have come between the reads. Then this broker has been deposed.
	if state, err := compare(r.Log, next.Manifest); err != nil || !next.Agrees(state) {
		w.base = nil
		return false, errors.Join(err, ctx.Err())
	}
	w.pending = next
	if err := w.commit(ctx); err != nil {
		return false, err
	}
	return true, errors.Join(failure, w.tidy(ctx))
}

// addSlices uploads slices while they are due, and adds them to next.
func (w *writer) addSlices(ctx context.Context, r Replica, next *draft) error {
	for range slicesAtOnce {
		due, err := w.isDue(r, next.Next())
		if err != nil || !due || next.Next() >= stableEnd(r.Log) {
			return err
		}
		slice, meta, err := w.upload(ctx, r.Log, next)
		if err != nil || meta == nil {
			return err
		}
		next.Manifest = next.With(slice, meta.Last, r.Log.Epochs())
		next.last = meta
		w.waitingSince = time.Now()
	}
	return nil
}

// commit follows rules 2 and 3. After an error it is called again, and sends the same bytes under the same name.
func (w *writer) commit(ctx context.Context) error {
	b := w.p.bucket
	name := tier.Name{Epoch: w.epoch, Sequence: 1}
	if w.base.name.Epoch == w.epoch {
		name.Sequence = w.base.name.Sequence + 1
	}
	data := w.pending.Encode()
	if len(data) > tier.MaxObjectBytes {
		w.pending = nil
		return local(errors.New("the partition has too many slices; raise remote.log.slice.bytes, or lower its retention"))
	}
	if err := b.store.Put(ctx, b.manifestKey(name), objstore.Bytes(data)); err != nil {
		return err
	}
	listing, err := b.list(ctx)
	if err != nil {
		return err
	}
	if theirs, ok := listing.Fences(w.epoch); ok {
		w.pending = nil
		w.base = nil
		return fenced(theirs, w.epoch)
	}
	if !listing.Counts(name) {
		return fmt.Errorf("the store does not list %s as the newest manifest, although it was just written", b.manifestKey(name))
	}
	w.trash.addReplaced(b, w.base.Manifest, w.pending.Manifest, listing.Older(name))
	w.base = &sighting{Manifest: w.pending.Manifest, name: name, listing: listing}
	w.last = w.pending.last
	w.counted = true
	w.pending = nil
	w.p.show(w.base)
	return nil
}

// tidy keeps the description of the topic current, and deletes what no manifest names.
func (w *writer) tidy(ctx context.Context) error {
	if w.p.tp.Partition == 0 {
		if err := w.describe(ctx); err != nil {
			return err
		}
	}
	if w.counted && w.base.name.Epoch == w.epoch && w.trash.sweepIsDue() {
		if err := w.trash.sweep(ctx, w.p.bucket, w.base.Manifest, w.epoch); err != nil {
			return err
		}
	}
	return w.trash.empty(ctx, w.p.bucket, time.Duration(w.p.s.Config().DeleteDelayMs)*time.Millisecond)
}

// describe writes the topic's object, if that has changed.
func (w *writer) describe(ctx context.Context) error {
	topic, exists := w.p.host.Topic()
	if !exists {
		return errDeposed
	}
	data := topic.Encode()
	if bytes.Equal(data, w.described) {
		return nil
	}
	key := tier.TopicFolder(w.p.s.clusterID, w.p.id) + tier.TopicObject
	if err := w.p.bucket.store.Put(ctx, key, objstore.Bytes(data)); err != nil {
		return err
	}
	w.described = data
	return nil
}
