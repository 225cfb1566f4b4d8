package log

import (
	"cmp"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/flusher"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var journalFiles = [2]string{"journal.0", "journal.1"}

const (
	// maxTailBytes is where writing a tail twice costs as much as an fsync of its own.
	maxTailBytes = 64 << 10
	// maxRoundBytes bounds the memory of a round. Further logs wait for the next one.
	maxRoundBytes = 2 << 20
)

// journaler lets the logs of a data directory share their fsyncs.
//
// An fsync costs about the same for 100 bytes as for 100 KiB, and each partition is a file of
// its own. So when many partitions get small appends, the disk does little but fsync. The
// journaler copies the tail of each waiting log, the bytes that are not durable yet, into one
// file and fsyncs that. To the flusher it is one more log, so its rounds grow with the load.
//
// It is only a short cut. A log is fsynced itself if its tail is large, if it needs more than
// its tail (a new segment, say), or if the journal has no room.
//
// # How entries go away
//
// There are two files. Every checkpoint begins with empty: new rounds go to the other file,
// the logs with entries in the old one are fsynced, and the old one is reset. So after a
// checkpoint, no tail is left that was copied before it began.
//
// That is also why a start never mixes old tails with new records. Positions get a new meaning
// when a log is truncated, or is deleted and created again, and both wait for a checkpoint before
// the next append. A crash before that checkpoint may undo the truncation, which the follower then
// repeats. The cleaner moves positions too, but not in the active segment, and a start restores
// no other.
//
// # Locks
//
// Take dataDir.checkpointMu, roundMu and Log.mu in this order.
type journaler struct {
	d *dataDir

	waiting logQueue // for a round
	served  logQueue // for their OnDurable

	// roundMu is held from the copy of the first tail until the round is durable.
	roundMu sync.Mutex
	active  journalHalf
	round   journal.Round
	tail    []byte
	copied  []copiedTail

	spare  journalHalf // guarded by dataDir.checkpointMu
	closed bool        // changing it takes both locks
}

// journalHalf is one of the two files, and the logs that may have entries in it.
type journalHalf struct {
	file  *journal.File
	logs  map[*Log]bool
	urged bool // a checkpoint was brought forward because the file fills up
}

type copiedTail struct {
	l    *Log
	upTo mark
}

func newJournaler(d *dataDir) *journaler {
	half := func(name string) journalHalf {
		return journalHalf{file: journal.NewFile(d.m.o.FS, d.dir.Join(name), d.m.o.Config.JournalBytes/2), logs: map[*Log]bool{}}
	}
	return &journaler{
		d: d, waiting: logQueue{kind: forRound}, served: logQueue{kind: forTelling},
		active: half(journalFiles[0]), spare: half(journalFiles[1]),
	}
}

// request makes l durable soon, in one way or the other.
func (j *journaler) request(l *Log) {
	if j.d.m.o.Config.JournalBytes == 0 || l.tailBytes() > maxTailBytes {
		j.d.loop.Request(l)
		return
	}
	j.waiting.add(l)
	j.d.loop.Request(j)
}

// Sync implements flusher.Flushable. It runs one round.
func (j *journaler) Sync() error {
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	j.round.Clear()
	j.copied = j.copied[:0]
	for _, l := range j.waiting.take() {
		if j.round.SizeBytes() >= maxRoundBytes {
			j.request(l)
		} else if !j.copyTail(l) {
			j.d.loop.Request(l)
		}
	}
	if len(j.copied) == 0 {
		return nil
	}
	err := j.active.file.Append(&j.round)
	if err != nil && !errors.Is(err, journal.ErrNoRoom) {
		return err
	}
	for _, c := range j.copied {
		if err != nil {
			j.d.loop.Request(c.l)
			continue
		}
		c.l.raiseDurable(c.upTo)
		j.served.add(c.l)
	}
	if !j.active.urged && j.active.file.FillsUp() {
		j.active.urged = true
		j.d.checkpointWithin(0)
	}
	return nil
}

// copyTail adds the tail of l to the round, if it has one. It returns false if l needs an fsync
// of its own. The caller holds j.roundMu.
func (j *journaler) copyTail(l *Log) bool {
	if j.closed || len(j.active.logs) >= j.d.m.o.MaxJournaledLogs && !j.active.logs[l] {
		return false
	}
	if !l.cutMu.TryLock() { // a truncation holds l.mu for long, and all logs would wait
		return false
	}
	defer l.cutMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.tailBytes()
	if n == 0 { // usually the last round has taken this append along
		return l.durable.Load() == l.end.Load()
	}
	if n > min(maxTailBytes, l.segs.Active().Size()) || l.usable() != nil || l.newID || !l.segs.OnlyTailUnsynced() {
		return false
	}
	tail, err := l.segs.Active().ReadTail(j.tail, n)
	if err != nil {
		return false // if the disk has failed, that fsync says so
	}
	j.round.Add(journal.Entry{TP: l.tp, TopicID: l.TopicID(), Tail: tail})
	j.tail, j.active.logs[l], j.copied = tail.Batches, true, append(j.copied, copiedTail{l, l.mark()})
	return true
}

// OnDurable implements flusher.Flushable.
func (j *journaler) OnDurable(int64) {
	for _, l := range j.served.take() {
		l.OnDurable(0)
	}
}

// FlushUpTo implements flusher.Flushable. Sync notes an offset for each log instead.
func (j *journaler) FlushUpTo() int64 { return 0 }

// WriteOut implements flusher.Flushable. Nothing is written before Sync.
func (j *journaler) WriteOut() {}

// OnFailed implements flusher.Flushable; see Log.OnFailed.
func (j *journaler) OnFailed(error) {}

// empty drops all entries that were copied before the call, once their segments are fsynced.
// Rounds go on meanwhile. The caller holds dataDir.checkpointMu.
func (j *journaler) empty() error {
	if err := j.emptySpare(); err != nil { // the last call may have failed
		return err
	}
	j.roundMu.Lock()
	j.active, j.spare = j.spare, j.active
	j.roundMu.Unlock()
	return j.emptySpare()
}

func (j *journaler) emptySpare() error {
	if len(j.spare.logs) == 0 {
		return nil
	}
	// A closed log skips its fsync. Unless it was deleted, the next start needs its entries.
	if j.closed {
		return filecache.ErrClosed
	}
	err := each(slices.Collect(maps.Keys(j.spare.logs)), flusher.DefaultParallel, (*Log).syncJournaled)
	if err = cmp.Or(err, j.d.err()); err != nil {
		return err
	}
	if err := j.spare.file.Reset(); errors.Is(err, journal.ErrNoRoom) {
		return err
	} else if err != nil {
		return j.d.synced(err, "empty the journal")
	}
	clear(j.spare.logs)
	j.spare.urged = false
	return nil
}

// close keeps the files as they are from now on. Call it before the logs are closed.
func (j *journaler) close() {
	j.d.checkpointMu.Lock()
	defer j.d.checkpointMu.Unlock()
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	j.closed = true
	j.active.file.Close()
	j.spare.file.Close()
}

// readJournal returns the entries that the last process has left, by partition.
func (d *dataDir) readJournal() (map[types.TopicPartition][]journal.Entry, error) {
	found := map[types.TopicPartition][]journal.Entry{}
	for _, name := range journalFiles {
		entries, err := journal.Read(d.m.o.FS, d.dir.Join(name))
		if errors.Is(err, journal.ErrDamaged) {
			d.logger.Error("the disk has spoilt fsynced data; after a power cut, the last records of any partition here may be lost", "error", err)
			d.noteLossAnywhere()
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			found[e.TP] = append(found[e.TP], e)
		}
	}
	if d.dir.CleanStart && len(found) > 0 {
		d.logger.Warn("dropping a journal that Apache Kafka or an older build has ignored; the last records from before the crash or kill may be lost", "partitions", len(found))
		return nil, d.removeJournal()
	}
	return found, nil
}

// removeJournal removes the files, when all logs are fsynced and nobody appends.
func (d *dataDir) removeJournal() error {
	removed := false
	for _, name := range journalFiles {
		err := d.m.o.FS.Remove(d.dir.Join(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		removed = removed || err == nil
	}
	if !removed {
		return nil
	}
	return d.syncNames()
}
