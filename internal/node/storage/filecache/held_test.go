package filecache

import (
	"bytes"
	"errors"
	"io"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

type fixedPath string

func (p fixedPath) WithPath(_ uint8, use func(string) error) error { return use(string(p)) }

func openToHold(c *Cache, path string) (*Handle, error) {
	var s Slot
	s.Init(c, fixedPath(path), 0)
	defer s.Close()
	return s.Acquire(true)
}

func TestHandleReadsAsIfAllWereWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		must := func(err error) {
			if err != nil {
				t.Fatal(err)
			}
		}
		c := New(vfs.NewMem(), 0)
		h, err := openToHold(c, "/file")
		must(err)
		var want []byte
		t.Repeat(map[string]func(*rapid.T){
			"append": func(t *rapid.T) {
				n := rapid.SampledFrom([]int{1, 70, 5000, MaxHoldBytes, MaxHoldBytes + 1}).Draw(t, "bytes")
				b := bytes.Repeat([]byte{rapid.Byte().Draw(t, "fill")}, n)
				held, err := h.Hold(b, int64(len(want)))
				if !held && err == nil {
					_, err = h.WriteAt(b, int64(len(want)))
				}
				must(err)
				want = append(want, b...)
			},
			"truncate": func(t *rapid.T) {
				want = want[:rapid.IntRange(0, len(want)).Draw(t, "size")]
				must(h.Truncate(int64(len(want))))
			},
			"sync": func(*rapid.T) { must(h.Sync()) },
			"read": func(t *rapid.T) {
				at := len(want) - rapid.IntRange(0, len(want)).Draw(t, "back")
				p := make([]byte, rapid.IntRange(1, 20_000).Draw(t, "bytes"))
				n, err := h.ReadAt(p, int64(at))
				if !bytes.Equal(p[:n], want[at:min(len(want), at+len(p))]) || n < len(p) != errors.Is(err, io.EOF) {
					t.Fatalf("read %d of %d bytes at %d of %d: %v", n, len(p), at, len(want), err)
				}
			},
		})
		if h.Release(); c.HeldBytes() != 0 {
			t.Fatalf("%d bytes of buffers are left", c.HeldBytes())
		}
	})
}

func TestHeldMemoryHasALimit(t *testing.T) {
	c, batch, files := New(vfs.NewMem(), 0), make([]byte, MaxHoldBytes), 0
	for held := true; held && files < 1000; files++ {
		h, err := openToHold(c, "/file")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(h.Release)
		held, _ = h.Hold(batch, 0)
	}
	if c.HeldBytes() != maxHeldBytes {
		t.Errorf("%d files hold %d bytes", files, c.HeldBytes())
	}
}
