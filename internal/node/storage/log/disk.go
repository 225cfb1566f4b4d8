package log

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/scheduler"
)

// prefetchMarginBytes is added to twice the size of a fetch. The index leads to a batch before the wanted one, and a read
// verifies the whole of its last batch. A read beyond what was prefetched would make the kernel read ahead.
const prefetchMarginBytes = 512 << 10

// maxPrefetchBytes bounds the page cache that one fetch fills before it is answered.
const maxPrefetchBytes = 64 << 20

// Disk is the data directory of a log, for those who must share it with the other logs.
type Disk struct{ l *Log }

// Disk returns the data directory of the log.
func (l *Log) Disk() Disk { return Disk{l} }

// IsFull reports whether it takes no records, because it is short of space.
func (d Disk) IsFull() bool { return d.l.home.m.o.Admit(d.l.home.dir.Path) != nil }

// Share returns its share of the memory for requests, or nil.
func (d Disk) Share() DiskShare { return d.l.home.m.o.Budgets.DiskShares[d.l.home.dir.Path] }

// NewUploadJob begins an upload from the log, which must leave the disk to those who wait for it.
func (d Disk) NewUploadJob() *scheduler.Job {
	return d.l.home.disk.NewJob(d.l.home.m.tieredBytes.Load)
}

// HoldBack returns how long the writer of the log should wait before its next append, because the disk is behind.
func (d Disk) HoldBack(catchesUp bool) time.Duration {
	return d.l.home.disk.HoldBack(&d.l.entry, catchesUp)
}

// IsBehind reports whether the backlog of the disk exceeds its limit, whichever logs have it.
func (d Disk) IsBehind(catchesUp bool) bool { return d.l.home.disk.IsBehind(catchesUp) }

// IsOverrun reports whether the next append must wait, however long its writer has been held back already.
func (d Disk) IsOverrun(catchesUp bool) bool { return d.l.home.disk.IsOverrun(&d.l.entry, catchesUp) }

// PacesReads reports whether Prefetch has anything to do.
func (d Disk) PacesReads() bool { return d.l.home.disk.PacesReads() }

// Prefetch brings what a Read of maxBytes at offset needs into the page cache, without delaying those who wait for an
// fsync. It takes no lock of the log, and leaves every error to that Read.
func (d Disk) Prefetch(offset int64, maxBytes int) {
	l := d.l
	if maxBytes <= 0 || offset < l.LocalStartOffset() || offset >= l.end.Load() {
		return
	}
	v := l.segs.View()
	old, ok := v[v.Floor(offset)].OldRange(offset, min(2*int64(maxBytes)+prefetchMarginBytes, maxPrefetchBytes))
	if !ok {
		return
	}
	defer old.File.Release()
	l.home.disk.Prefetch(old.File, old.Pos, old.Pos+int64(old.Len))
}
