package filecache

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Files that wait for their fsync cannot be closed, and there may be far more of them than the limit.
func TestNewFileLooksAtFewOfThoseInUse(t *testing.T) {
	const limit, inUse = 10, 4 * maxTries
	c := New(vfs.NewMem(), limit)
	ss, _ := slots(t, c, inUse+10)
	var held []*Handle
	acquire := func(s *Slot) *Handle {
		h, err := s.Acquire(true)
		if err != nil {
			t.Fatal(err)
		}
		return h
	}
	for _, s := range ss[:inUse] {
		held = append(held, acquire(s))
	}
	for _, h := range held {
		h.used.Store(true)
	}
	acquire(ss[inUse]).Release()
	looked := 0
	for _, h := range held {
		if !h.used.Load() {
			looked++
		}
		h.Release()
	}
	if looked > maxTries {
		t.Errorf("one new file has looked at %d others", looked)
	}
	for _, s := range ss[inUse+1:] {
		acquire(s).Release()
	}
	if c.Open() > limit {
		t.Errorf("%d files stay open", c.Open())
	}
}
