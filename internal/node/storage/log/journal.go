package log

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
)

var journalFiles = [2]string{"journal.0", "journal.1"}

const (
	// maxTailBytes is where writing a tail twice costs as much as an fsync of its own.
	maxTailBytes = 32 << 10
	// maxInPlaceBytes is the longest tail that waits for a round.
	maxInPlaceBytes = 512 << 10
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
// A longer tail is not worth writing twice, so the round has it fsynced in its segment. Those fsyncs begin
// together, and share the disk's flushes. Type inPlace says when the next round follows.
//
// It is only a short cut. A log is fsynced outside the rounds if its tail is large, if it needs more than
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
	d     *dataDir
	files [len(journalFiles)]*journal.File // those of active and spare, in the order of their names

	waiting logQueue // for a round
	served  logQueue // for their OnDurable
	inPlace inPlace
	// requests counts the calls of request since the last round, for the flusher's Observer.
	requests atomic.Int64

	// roundMu is held from the copy of the first tail until the round is durable.
	roundMu sync.Mutex
	active  journalHalf
	round   journal.Round
	tail    []byte
	copied  []copiedTail
	long    []*Log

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
	j := &journaler{
		d: d, waiting: logQueue{kind: forRound}, served: logQueue{kind: forTelling},
		inPlace: inPlace{changed: make(chan struct{}, 1)},
		active:  half(journalFiles[0]), spare: half(journalFiles[1]),
	}
	j.files = [...]*journal.File{j.active.file, j.spare.file}
	return j
}

// request makes l durable soon, in one way or the other.
func (j *journaler) request(l *Log) {
	if j.d.m.o.Config.JournalBytes == 0 || l.tailBytes() > maxInPlaceBytes {
		j.d.loop.Request(l)
		return
	}
	j.requests.Add(1)
	j.waiting.add(l)
	j.d.loop.Request(j)
}

// requestInBackground is request for logs that nobody waits for. It returns those that the journal will
// not take. An eighth of its places is left to the logs that somebody waits for.
func (j *journaler) requestInBackground(logs []*Log) (refused []*Log) {
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	places := j.d.m.o.MaxJournaledLogs - j.d.m.o.MaxJournaledLogs/8 - len(j.active.logs)
	for _, l := range logs {
		if !j.active.logs[l] && places <= 0 || j.active.urged || !l.hasShortTail() {
			refused = append(refused, l)
			continue
		}
		if !j.active.logs[l] {
			places--
		}
		j.request(l)
	}
	return refused
}

// hasShortTail reports whether a round could copy all that l lacks to be durable.
func (l *Log) hasShortTail() bool {
	if l.tailBytes() > maxTailBytes || !l.cutMu.TryLock() { // see copyTail
		return false
	}
	defer l.cutMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.onlyTailUnsynced()
}

// Relays implements flusher.Relay. writeRound reports the fsync of a round that has one.
func (j *journaler) Relays() {}

// Sync implements flusher.Flushable. It runs one round.
func (j *journaler) Sync() error {
	j.inPlace.awaitTurn()
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	longBytes := j.sort(j.waiting.take())
	if len(j.long) > 0 {
		for _, l := range j.long {
			l.WriteOut() // all of them before the first flush of the disk
		}
		j.inPlace.begin(j.long, longBytes, time.Now())
		for _, l := range j.long {
			j.d.loop.Request(l)
		}
	}
	return j.writeRound()
}

// sort copies the short tails into the round, and notes the logs with long ones. It returns the size of
// those. The caller holds j.roundMu.
func (j *journaler) sort(logs []*Log) (longBytes int64) {
	j.round.Clear()
	clear(j.copied)
	clear(j.long)
	j.copied = j.copied[:0]
	j.long = j.long[:0]
	for _, l := range logs {
		tail := l.tailBytes()
		switch {
		case tail > maxTailBytes:
			j.long = append(j.long, l)
			longBytes += tail
		case j.round.SizeBytes() >= maxRoundBytes:
			j.request(l)
		case !j.copyTail(l):
			j.d.loop.Request(l)
		}
	}
	return longBytes
}

// writeRound makes the copied tails durable. The caller holds j.roundMu.
func (j *journaler) writeRound() error {
	requests := j.requests.Swap(0)
	if len(j.copied) == 0 {
		return nil
	}
	began := time.Now()
	err := j.active.file.Append(&j.round)
	noRoom := errors.Is(err, journal.ErrNoRoom)
	if o := j.d.m.o.Flusher.Observer; o != nil && !noRoom {
		o.Synced(time.Since(began), int(requests), err)
	}
	if err != nil && !noRoom {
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
		j.d.hurried.Add(1)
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
	if n > min(2*maxTailBytes, l.segs.Active().Size()) || !l.onlyTailUnsynced() { // it may have grown since sort looked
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
	err := j.d.syncGently(slices.Collect(maps.Keys(j.spare.logs)))
	if err = cmp.Or(err, j.d.err()); err != nil {
		return err
	}
	if err := j.spare.file.Reset(); errors.Is(err, journal.ErrNoRoom) {
		return err
	} else if err != nil {
		return j.d.synced(err, "empty the journal")
	}
	clear(j.spare.logs)
	if j.spare.urged {
		j.d.hurried.Add(-1)
	}
	j.spare.urged = false
	return nil
}

// create makes both files, so that the node's record can say that they must be there after a crash.
func (j *journaler) create() error {
	j.d.lockCheckpoint()
	defer j.d.checkpointMu.Unlock()
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	if j.closed || j.d.m.o.Config.JournalBytes == 0 {
		return nil
	}
	for _, file := range j.files {
		if err := file.Create(); err != nil && !errors.Is(err, journal.ErrNoRoom) {
			return j.d.synced(err, "create the journal")
		}
	}
	return nil
}

// stamps returns the stamps of the files, or zeros once they are closed. The caller holds dataDir.checkpointMu.
func (j *journaler) stamps() (stamps [len(journalFiles)]uint64) {
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	if j.closed {
		return stamps
	}
	for i, file := range j.files {
		stamps[i] = file.Stamp()
	}
	return stamps
}

// close keeps the files as they are from now on. Call it before the logs are closed.
func (j *journaler) close() {
	j.d.lockCheckpoint()
	defer j.d.checkpointMu.Unlock()
	j.roundMu.Lock()
	defer j.roundMu.Unlock()
	j.closed = true
	j.active.file.Close()
	j.spare.file.Close()
}
