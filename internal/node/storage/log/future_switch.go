package log

import (
	"errors"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// completeSuffix ends the name of a copy that has all records of its source, fsynced. To Apache Kafka it
// is a future log like any other.
const completeSuffix = ".00000000000000000000000000000000" + futureSuffix

const (
	// switchPatience is how long a Switch waits for space or descriptors, once a copy says that it is complete. A full
	// disk has given up its reserve long before.
	switchPatience = 10 * time.Second
	switchPause    = 50 * time.Millisecond
)

// Prepare does the slow part of a Switch beforehand, while the source is in use: it fsyncs what is copied,
// and writes the checkpoint that has its recovery point and its log start.
func (f *Future) Prepare() error {
	start := f.log.LogStartOffset()
	if err := f.log.syncNow(); err != nil {
		return err
	}
	if err := f.log.home.checkpointNow(); err != nil {
		return err
	}
	f.knownFrom = start
	return nil
}

// syncNow fsyncs the segments in the caller's goroutine.
func (l *Log) syncNow() error {
	if err := l.Sync(); err != nil {
		return l.home.synced(err, "sync the log of "+l.tp.String())
	}
	l.onDurable()
	return l.usable()
}

// Switch copies the rest and puts the copy in the place of its source. Nobody may append to the source
// or truncate it meanwhile. It returns the log that the partition has from now on, also with an error. If
// that is still the source, and its Future is still f, Switch may be called again.
//
// Two disks cannot be changed in one step. So the names go through these states, each of which is fsynced
// before the next begins:
//
//	   source               copy                  what a start does
//	1  topic-0              topic-0.ID-future     begins the copy again
//	2  topic-0              topic-0.00…0-future   the same
//	3  topic-0.ID-delete    topic-0.00…0-future   renames the copy
//	4  topic-0.ID-delete    topic-0
//
// There are never two logs of the partition, and without one there is a copy that says it is complete.
// A power cut may go back from 3 to 2. The journal drops its entries for a closed log, so the source's
// segments are fsynced first.
//
// Nothing may be appended in states 2 and 3, and every way out of them needs a rename. So Switch waits
// there if space or descriptors run out. If that lasts longer than switchPatience, the data directory
// goes offline, and the next start finishes the work.
func (f *Future) Switch() (*Log, error) {
	source, d := f.source, f.log.home
	defer d.m.lock(source.tp)()
	if err := f.complete(); err != nil {
		return source, err
	}
	if _, err := d.checkName(source.tp); err != nil { // a topic with this name in another case may have come meanwhile
		return source, d.storage(err, "look for the name of "+source.tp.String())
	}
	if err := f.markComplete(); err != nil {
		return source, errors.Join(err, f.revoke())
	}
	if err := source.giveWay(); source.home.err() != nil {
		return source, source.home.err() // a start finds out whether the rename has happened
	} else if err != nil {
		return source, errors.Join(err, f.revoke())
	}
	if err := f.outlastShortage(source.home, source.syncRename); err != nil {
		source.home.offline(err)
		return source, source.home.err()
	}
	l, err := f.takeOver()
	d.m.mu.Lock()
	d.m.leave(source)
	d.m.leave(f.log)
	if err == nil {
		d.m.enter(l)
		d.m.logs[l.tp] = l
	}
	d.m.mu.Unlock()
	source.home.retired(source, deleteSuffix)
	if err != nil {
		d.offline(err) // whatever the error: the partition has no other log, and a start finishes the work
		return f.log, d.err()
	}
	d.checkpointWithin(startDelayMs)
	d.logger.Info("moved a log here", "partition", l.tp.String(), "from", source.home.dir.Path, "sizeBytes", l.SizeBytes())
	return l, nil
}

// outlastShortage repeats a step in the data directory d for as long as it lacks space or descriptors. All steps of a
// move together wait no longer than switchPatience.
func (f *Future) outlastShortage(d *dataDir, step func() error) error {
	err := step()
	for vfs.IsShortage(err) && d.err() == nil && f.waited < switchPatience {
		d.m.cache.CloseIdle()
		time.Sleep(switchPause)
		f.waited += switchPause
		err = step()
	}
	return err
}

// complete brings the copy level with its source. After an error it may be called again.
func (f *Future) complete() error {
	if err := f.source.appendable(); err != nil {
		return err
	}
	for all := false; !all; {
		copied, err := f.Copy(maxCopyBytes)
		if err != nil {
			return err
		}
		all = copied.All
	}
	if f.log.LogStartOffset() != f.knownFrom { // deleted records must not come back after a crash
		if err := f.Prepare(); err != nil {
			return err
		}
	}
	return f.source.syncNow()
}

// markComplete closes the copy, because a log keeps the paths of some files, and gives it the name of state 2.
func (f *Future) markComplete() error {
	l, d := f.log, f.log.home
	// The batches do not show where an epoch began whose first records are compacted.
	l.epochs.Clear()
	for _, e := range f.source.epochs.Entries() {
		l.epochs.AssignNoFlush(e.Epoch, e.StartOffset)
	}
	if err := l.epochs.Flush(); err != nil {
		return l.storage(err, "leader epochs")
	}
	if err := f.source.copyTieredTo(l); err != nil {
		return err
	}
	if err := l.close(); err != nil {
		return d.storage(err, "close the copy of "+l.tp.String())
	}
	return l.rename(l.tp.String() + completeSuffix)
}

// rename gives the directory of a closed log another name, and fsyncs that. After a shortage it may be called again.
func (l *Log) rename(name string) error {
	d := l.home
	if to := d.dir.Join(name); l.dir.Path() != to {
		if err := d.m.o.FS.Rename(l.dir.Path(), to); err != nil {
			return d.storage(err, "rename the directory of "+l.tp.String())
		}
		l.dir.Set(to)
	}
	return l.syncRename()
}

func (l *Log) syncRename() error {
	return l.home.synced(l.home.syncNames(), "sync the rename of "+l.tp.String())
}

// revoke deletes the copy, because its source goes on. If a copy that says it is complete cannot be deleted, its data
// directory goes offline. Any other copy may wait until there is room for its rename.
func (f *Future) revoke() error {
	saysComplete := strings.HasSuffix(f.log.dir.Path(), completeSuffix)
	d := f.log.home
	err := f.discard()
	if saysComplete && vfs.IsShortage(err) {
		err = f.outlastShortage(d, func() error { return d.m.finishRetirements(f.log.tp) })
	}
	if err != nil && (saysComplete || !vfs.IsShortage(err)) {
		d.offline(err)
	}
	return err
}

// giveWay closes the log and renames it for deletion, without an fsync. If its data directory is still online
// after an error, the log is as it was. That matters, because a full disk is the usual reason for a move.
func (l *Log) giveWay() error {
	d := l.home
	to := d.dir.Join(retiredName(l.tp, deleteSuffix))
	l.syncMu.Lock()
	err := l.changeFiles(func() error {
		l.gone.Store(true) // first, so that a reader that misses a file does not blame the disk
		if err := d.m.o.FS.Rename(l.dir.Path(), to); err != nil {
			l.gone.Store(false)
			return err
		}
		l.dir.Set(to)
		l.segs.Close()
		return nil
	})
	l.syncMu.Unlock()
	return d.storage(err, "rename the directory of "+l.tp.String())
}

// takeOver gives the copy the name of the partition and opens it.
func (f *Future) takeOver() (l *Log, err error) {
	err = f.outlastShortage(f.log.home, func() error {
		if err := f.log.rename(f.source.tp.String()); err != nil {
			return err
		}
		l, err = f.openCopy()
		return err
	})
	return l, err
}

// openCopy opens the copy as the log of the partition. After a shortage it may be called again.
func (f *Future) openCopy() (*Log, error) {
	old, d := f.source, f.log.home
	end := f.log.end.Load()
	src := source{
		tp: old.tp, topicID: old.TopicID(), path: f.log.dir.Path(), cfg: *old.cfg.Load(), clean: true,
		recoveryPoint: end, logStart: f.log.LogStartOffset(), holesFrom: end,
	}
	l, err := open(d, src)
	if err != nil {
		return nil, err
	}
	if err = l.settle(); err == nil && l.end.Load() != old.end.Load() {
		err = errors.New("the copy of " + l.tp.String() + " does not end where its source did")
	}
	if err != nil {
		l.abandon()
		return nil, err
	}
	l.inherit(old)
	return l, nil
}

// inherit gives a log that nobody uses yet what its closed source had in memory only: an epoch without
// records, the producers whose batches retention has deleted, and the guards of batches that wait for
// their coordinator.
func (l *Log) inherit(old *Log) {
	old.mu.Lock()
	defer old.mu.Unlock()
	l.keepTombstones.Store(old.keepTombstones.Load())
	if old.cleaned.Load() > 0 {
		l.markCompacted()
	}
	if e, ok := old.epochs.Latest(); ok && e.Epoch > l.epochs.latest {
		_ = l.epochs.assign(e.Epoch, e.StartOffset) // it writes nothing, or the next append does
	}
	l.producers.State, old.producers.State = old.producers.State, l.producers.State
	l.setHighWatermarkLocked(old.hw.Load())
}
