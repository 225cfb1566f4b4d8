package filecache

import (
	"io"
	"math"
	"math/bits"
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

const (
	// maxHeldBytes bounds the buffers of all files of a cache, unless LimitHeld lowers it. Beyond it, appends are written
	// at once.
	maxHeldBytes = 64 << 20
	// A buffer has room for about appendsInBuffer appends like its first, within these powers of two.
	appendsInBuffer            = 32
	minBufferLog, maxBufferLog = 14, 18
	// MaxHoldBytes is the largest append that is worth holding.
	MaxHoldBytes = 1 << (maxBufferLog - 2)

	nothingHeld = math.MaxInt64
)

// buffers has a pool for each size.
var buffers [maxBufferLog + 1]sync.Pool

// held is the end of a file that is in memory only.
//
// A write costs the kernel some microseconds however small it is, which for batches of 1 KiB is
// most of a broker's work. So the end of a file may wait here, and is written in one piece. A
// Handle behaves as if it had been written: reads see it, and every other call writes it first.
// Only a kill shows the difference.
type held struct {
	// from is the position of the first byte of buf, or nothingHeld. What lies before it is in the
	// file, so its readers need no lock.
	from atomic.Int64
	mu   sync.Mutex
	buf  *[]byte
}

// Hold appends b at pos, the end of the file, in memory only. It returns false and does nothing if
// b is large or memory is short. Keep a reference until Sync, because the last Release drops what
// is held. Reserve the disk space first: there is nobody to tell if it is missing later.
func (h *Handle) Hold(b []byte, pos int64) (bool, error) {
	if len(b) > MaxHoldBytes {
		return false, nil
	}
	h.held.mu.Lock()
	defer h.held.mu.Unlock()
	if buf := h.held.buf; buf != nil && len(*buf)+len(b) > cap(*buf) {
		if err := h.spill(); err != nil {
			return false, err
		}
	}
	if h.held.buf == nil {
		if h.held.buf = h.slot.cache.takeBuffer(len(b)); h.held.buf == nil {
			return false, nil
		}
		h.held.from.Store(pos)
	}
	*h.held.buf = append(*h.held.buf, b...)
	return true, nil
}

func (c *Cache) takeBuffer(appendBytes int) *[]byte {
	class := min(max(bits.Len(uint(appendBytes*appendsInBuffer-1)), minBufferLog), maxBufferLog)
	if c.heldBytes.Add(1<<class) > c.heldLimitBytes {
		c.heldBytes.Add(-1 << class)
		return nil
	}
	if buf, ok := buffers[class].Get().(*[]byte); ok {
		return buf
	}
	buf := make([]byte, 0, 1<<class)
	return &buf
}

// LimitHeld lowers the limit of the buffers of Hold. 0 leaves it as it is. Call it before a file is opened.
func (c *Cache) LimitHeld(limitBytes int64) {
	if limitBytes > 0 {
		c.heldLimitBytes = min(limitBytes, maxHeldBytes)
	}
}

// HeldBytes returns the memory that the buffers of Hold take.
func (c *Cache) HeldBytes() int64 { return c.heldBytes.Load() }

// HeldFrom returns the position of the first byte that is in memory only, or math.MaxInt64.
func (h *Handle) HeldFrom() int64 { return h.held.from.Load() }

// Spill writes what is held. After an error it is still held, and Spill may be called again.
func (h *Handle) Spill() error {
	if h.held.from.Load() == nothingHeld {
		return nil
	}
	h.held.mu.Lock()
	defer h.held.mu.Unlock()
	return h.spill()
}

// spill is Spill for a caller that has h.held.mu.
func (h *Handle) spill() error {
	if h.held.buf == nil {
		return nil
	}
	if _, err := h.File.WriteAt(*h.held.buf, h.held.from.Load()); err != nil {
		return vfs.BeforeSync(err)
	}
	h.dropHeld()
	return nil
}

// dropHeld forgets what is held. The caller has h.held.mu, or the last reference.
func (h *Handle) dropHeld() {
	buf := h.held.buf
	if buf == nil {
		return
	}
	h.held.buf, *buf = nil, (*buf)[:0]
	h.held.from.Store(nothingHeld)
	h.slot.cache.heldBytes.Add(-int64(cap(*buf)))
	buffers[bits.Len(uint(cap(*buf)))-1].Put(buf)
}

// ReadHeld fills p from position off, and returns true, if all of that is in memory.
func (h *Handle) ReadHeld(p []byte, off int64) bool {
	inFile, copied := h.copyHeld(p, off)
	return inFile == 0 && copied == len(p)
}

// copyHeld fills that part of p which is in memory. The first inFile bytes lie before it.
func (h *Handle) copyHeld(p []byte, off int64) (inFile, copied int) {
	if off+int64(len(p)) <= h.held.from.Load() {
		return len(p), 0
	}
	h.held.mu.Lock()
	defer h.held.mu.Unlock()
	from := h.held.from.Load()
	if off+int64(len(p)) <= from {
		return len(p), 0
	}
	buf := *h.held.buf
	inFile = int(max(0, from-off))
	return inFile, copy(p[inFile:], buf[min(max(0, off-from), int64(len(buf))):])
}

// ReadAt implements vfs.File.
func (h *Handle) ReadAt(p []byte, off int64) (int, error) {
	inFile, copied := h.copyHeld(p, off)
	if inFile > 0 {
		if n, err := h.File.ReadAt(p[:inFile], off); n < inFile {
			return n, err
		}
	}
	if inFile+copied < len(p) {
		return inFile + copied, io.EOF
	}
	return len(p), nil
}

// WriteAt implements vfs.File.
func (h *Handle) WriteAt(p []byte, off int64) (int, error) {
	if err := h.Spill(); err != nil {
		return 0, err
	}
	return h.File.WriteAt(p, off)
}

// Sync implements vfs.File. If what is held cannot be written for a shortage, the fsync has not
// begun, and vfs.MayRepeatSync says so.
func (h *Handle) Sync() error {
	if err := h.Spill(); err != nil {
		return err
	}
	return h.File.Sync()
}

// WriteOut implements vfs.File.
func (h *Handle) WriteOut() {
	_ = h.Spill() // the Sync that follows tries again
	h.File.WriteOut()
}

// WriteRange implements vfs.File, with the same errors as Sync.
func (h *Handle) WriteRange(from, to int64) error {
	if err := h.Spill(); err != nil {
		return err
	}
	return h.File.WriteRange(from, to)
}

// FirstUncached is vfs.FirstUncached. What is held counts as cached, and stays in memory.
func (h *Handle) FirstUncached(from, to int64) int64 {
	inFile := min(to, h.held.from.Load())
	if first := vfs.FirstUncached(h.File, from, inFile); first < inFile {
		return first
	}
	return to
}

// Prefetch is vfs.Prefetch.
func (h *Handle) Prefetch(from, to int64) { vfs.Prefetch(h.File, from, min(to, h.held.from.Load())) }

// WriteBehind starts writing to disk those whole steps of the first size bytes that are in the file,
// from position from on. It returns where they end. What is held stays in memory.
func (h *Handle) WriteBehind(from, size, step int64) int64 {
	to := min(size, h.held.from.Load()) / step * step
	vfs.WriteBehind(h.File, from, to)
	return max(from, to)
}

// Truncate implements vfs.File.
func (h *Handle) Truncate(sizeBytes int64) error {
	if err := h.Spill(); err != nil {
		return err
	}
	return h.File.Truncate(sizeBytes)
}

// Unreserve implements vfs.File.
func (h *Handle) Unreserve() error {
	if err := h.Spill(); err != nil {
		return err
	}
	return h.File.Unreserve()
}

// Size implements vfs.File.
func (h *Handle) Size() (int64, error) {
	if err := h.Spill(); err != nil {
		return 0, err
	}
	return h.File.Size()
}

// Fd implements vfs.File. There is no descriptor while the file lacks what is held.
func (h *Handle) Fd() (uintptr, bool) {
	if h.Spill() != nil {
		return 0, false
	}
	return h.File.Fd()
}

// BeginCall implements vfs.Timed.
func (h *Handle) BeginCall(what string) int { return vfs.BeginCall(h.File, what) }

// EndCall implements vfs.Timed.
func (h *Handle) EndCall(call int) { vfs.EndCall(h.File, call) }
