package scheduler

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// disk is a scheduler with fake logs.
type disk struct {
	*Scheduler
	t        *testing.T
	offlines atomic.Int32
	volume   *volume // nil if transfers take no time
}

func newDisk(t *testing.T, fsys vfs.FS, tune ...func(*Options)) *disk {
	t.Helper()
	d := &disk{t: t}
	o := Options{
		FS:               fsys,
		Dir:              "/",
		JournalBytes:     64 << 20,
		MaxOpenFiles:     1024,
		Err:              func() error { return nil },
		OnOffline:        func(error) { d.offlines.Add(1) },
		OnJournalFillsUp: func() {},
		IsFull:           func() bool { return false },
		SpareBytes:       func() int64 { return 1 << 40 },
	}
	for _, change := range tune {
		change(&o)
	}
	d.Scheduler = New(o)
	t.Cleanup(d.FreeRest)
	t.Cleanup(func() { _ = d.Close() }) // a test that expects an error asks for it itself
	return d
}

func withoutJournal(o *Options) { o.JournalBytes = 0 }

// fakeLog counts in bytes.
type fakeLog struct {
	d     *disk
	entry Entry
	// fsync is the work of Sync and SyncJournaled.
	fsync func() error
	// needsSegments keeps the log out of the journal.
	needsSegments bool

	mu                                    sync.Mutex
	end, durable, synced, told, copiedEnd int64
	written                               int64 // is on the disk, or on its way
	syncs, journaled, stepsBehind         int
	inSync                                bool
}

func (d *disk) newLog(fsyncTakes time.Duration) *fakeLog {
	l := &fakeLog{d: d}
	l.entry.Log = l
	l.fsync = func() error {
		time.Sleep(fsyncTakes)
		return nil
	}
	return l
}

func (l *fakeLog) append(sizeBytes int64, delay time.Duration) {
	l.mu.Lock()
	l.end += sizeBytes
	l.mu.Unlock()
	l.d.Appended(&l.entry, sizeBytes, delay)
}

// counts are what has happened to a log.
type counts struct {
	told             int64
	syncs, journaled int
}

func (l *fakeLog) counts() counts {
	l.mu.Lock()
	defer l.mu.Unlock()
	return counts{l.told, l.syncs, l.journaled}
}

func (l *fakeLog) want(when string, want counts) {
	l.d.t.Helper()
	if got := l.counts(); got != want {
		l.d.t.Errorf("%s: the log has %+v, want %+v", when, got, want)
	}
}

func (l *fakeLog) TailBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end - l.durable
}

func (l *fakeLog) UnwrittenBytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.end - max(l.synced, l.written)
}

func (l *fakeLog) CopyTail(_ []byte, maxBytes int64) (journal.Entry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.needsSegments || l.end-l.durable > maxBytes {
		return journal.Entry{}, false
	}
	l.copiedEnd = l.end
	return journal.Entry{Tail: segment.Tail{Batches: make([]byte, l.end-l.durable)}}, true
}

func (l *fakeLog) OnJournaled() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.journaled++
	l.durable = max(l.durable, l.copiedEnd)
}

func (l *fakeLog) WriteOut() {}

func (l *fakeLog) WriteStep(maxBytes int64) (int64, error) {
	l.mu.Lock()
	sizeBytes := min(maxBytes, l.end-l.written)
	l.written += sizeBytes
	l.mu.Unlock()
	if v := l.d.volume; v != nil && !v.ignoresSteps {
		v.transfer(sizeBytes)
	}
	return sizeBytes, nil
}

func (l *fakeLog) IsBehind() bool { return true }

func (l *fakeLog) WriteBehind() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stepsBehind++
	return 256 << 10
}

func (l *fakeLog) Sync() error {
	l.mu.Lock()
	if l.inSync {
		l.d.t.Error("a log has two fsyncs at once")
	}
	l.inSync = true
	l.syncs++
	end, unsyncedBytes := l.end, l.end-l.synced
	l.mu.Unlock()
	_, _ = l.WriteStep(end)
	if v := l.d.volume; v != nil && v.ignoresSteps {
		v.transfer(unsyncedBytes)
	}
	err := l.fsync()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inSync = false
	if err == nil {
		l.durable = max(l.durable, end)
		l.synced = end
	}
	return err
}

func (l *fakeLog) SyncJournaled() error { return l.fsync() }

func (l *fakeLog) OnDurable() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.told = l.durable
}

// begun returns how many fsyncs of the logs have begun.
func begun(logs []*fakeLog) (syncs int) {
	for _, l := range logs {
		syncs += l.counts().syncs
	}
	return syncs
}

func (d *disk) newLogs(n int, fsyncTakes time.Duration) (logs []*fakeLog) {
	for range n {
		logs = append(logs, d.newLog(fsyncTakes))
	}
	return logs
}
