package remote

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
)

const (
	// sweepInterval is the time between two searches for orphans.
	sweepInterval = 24 * time.Hour
	// maxTrash limits the objects that wait for their deletion. The next sweep finds the others.
	maxTrash = 100_000
	// deletionsAtOnce keeps a long list from holding up the uploads.
	deletionsAtOnce = 1000
)

// trash has the objects that a leader may delete by rule 5, once their readers have had time. No later manifest can
// name them, so that stays true when the leader is deposed.
type trash struct {
	queue      []discarded
	queued     map[string]bool
	sweepAt    time.Time // zero until the first sweep, which finds what earlier leaders have left
	overflowed bool      // since the last sweep
}

type discarded struct {
	key   string
	since time.Time
}

func (t *trash) add(keys ...string) {
	if t.queued == nil {
		t.queued = map[string]bool{}
	}
	for _, key := range keys {
		switch {
		case t.queued[key]:
		case len(t.queue) >= maxTrash:
			t.overflowed = true
		default:
			t.queued[key] = true
			t.queue = append(t.queue, discarded{key: key, since: time.Now()})
		}
	}
}

// addReplaced adds the slices that a counted manifest has dropped from the one before, and the names older than its own.
func (t *trash) addReplaced(b bucket, before, counted *tier.Manifest, older tier.Listing) {
	for _, s := range before.Slices {
		if s.End <= counted.LogStart {
			t.add(b.logKey(s.SliceID), b.metaKey(s.SliceID))
		}
	}
	for _, name := range older {
		t.add(b.manifestKey(name))
	}
}

func (t *trash) sweepIsDue() bool {
	return !time.Now().Before(t.sweepAt) || t.overflowed && len(t.queue) < maxTrash/2
}

// sweep adds the orphans. counted is the last manifest of the leader of epoch, which has no upload under way.
func (t *trash) sweep(ctx context.Context, b bucket, counted *tier.Manifest, epoch int32) error {
	names, err := objstore.Names(ctx, b.store, b.folder)
	if err != nil {
		return err
	}
	t.overflowed = false
	for _, name := range counted.Orphans(names, epoch) {
		t.add(b.folder + name)
	}
	t.sweepAt = time.Now().Add(sweepInterval)
	return nil
}

// empty deletes what has waited for delay. leftOver is set if it has stopped at deletionsAtOnce.
func (t *trash) empty(ctx context.Context, b bucket, delay time.Duration, onDelete func()) (leftOver bool, err error) {
	for range deletionsAtOnce {
		if len(t.queue) == 0 || time.Since(t.queue[0].since) < delay {
			return false, nil
		}
		first := t.queue[0]
		t.queue = t.queue[1:]
		if err := b.store.Delete(ctx, first.key); err != nil {
			t.queue = append(t.queue, first) // one that can never be deleted must not keep the others
			return false, err
		}
		delete(t.queued, first.key)
		onDelete()
	}
	return true, nil
}
