package segment

import (
	"bytes"
	"errors"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func TestChecksFindDamageInWhatTheProcessHasWritten(t *testing.T) {
	const epochAt, epochEnd = 12, 16 // nothing covers the leader epoch
	for name, check := range map[string]func(*Segment) error{
		"recheck": func(s *Segment) error { return s.Recheck(5, 1) },
		"scrub": func(s *Segment) (err error) {
			for scrub := NewScrub(s); err == nil && !scrub.IsDone(); {
				_, err = scrub.Step(1)
			}
			return err
		},
	} {
		for at := range int64(record.HeaderSize + 4) {
			fs := memory(t)
			s := filled(t, fs, 0, 6)
			pos, err := s.EndPosition(4)
			if err := errors.Join(err, s.Seal(), check(s)); err != nil || s.Damaged() {
				t.Fatalf("%s of an intact segment: %v", name, err)
			}
			flipBit(t, fs, s.LogPath(), pos+at)
			isFound := errors.Is(check(s), ErrCorrupt) && errors.Is(s.Verify(), ErrCorrupt)
			if isCovered := at < epochAt || at >= epochEnd; isFound != isCovered {
				t.Errorf("%s finds damage in byte %d: %t", name, at, isFound)
			}
			if _, err := s.TruncateTo(0); err != nil || s.Verify() != nil {
				t.Errorf("%s: damage in byte %d outlasts a truncation: %v", name, at, err)
			}
			s.Close()
		}
	}
}

func flipBit(t *testing.T, fs vfs.FS, path string, pos int64) {
	t.Helper()
	file, err := fs.OpenReadWrite(path, false)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	var one [1]byte
	file.ReadAt(one[:], pos)
	one[0] ^= 1
	file.WriteAt(one[:], pos)
}

func TestLargeBatchIsCheckedBeforeItIsLoaded(t *testing.T) {
	builder := record.NewBuilder(record.BuilderOptions{})
	builder.Append(1, nil, make([]byte, 5<<20))
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []error{nil, errNotBatch} {
		c := &scanner{r: &blockReader{file: bytes.NewReader(b)}, limit: int64(len(b))}
		if err := c.checkIfLarge(0); !errors.Is(err, want) || len(c.buf) > scanBytes {
			t.Errorf("got %v with %d bytes of memory, want %v", err, len(c.buf), want)
		}
		b[len(b)-1] ^= 1
	}
}
