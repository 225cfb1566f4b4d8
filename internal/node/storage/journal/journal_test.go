package journal

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var (
	first  = Entry{types.TopicPartition{Topic: "orders", Partition: 3}, types.UUID{1}, segment.Tail{BaseOffset: 1000, Position: 61, Batches: []byte("first")}}
	second = Entry{types.TopicPartition{Topic: "t"}, types.UUID{2}, segment.Tail{Batches: []byte("second")}}
)

func roundOf(entries ...Entry) *Round {
	var r Round
	for _, e := range entries {
		r.Add(e)
	}
	return &r
}

func frameOf(body []byte) []byte {
	frame := append(make([]byte, frameHeader), body...)
	seal(frame, []byte("a stamp!"))
	return frame
}

func bodyOf(entries ...Entry) []byte { return roundOf(entries...).frame[frameHeader:] }

var (
	lastFrame = frameOf(bodyOf(second))
	twoRounds = slices.Concat(frameOf([]byte(signature)), frameOf(bodyOf(first, second)), lastFrame)
)

func TestGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/journal.0")
	if err != nil || !bytes.Equal(golden, twoRounds) {
		t.Errorf("wrote %x, want %x: %v", twoRounds, golden, err)
	}
	got, err := parse(golden)
	if diff := cmp.Diff([]Entry{first, second, second}, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
}

func TestOnlyTheLastRoundMayBeTorn(t *testing.T) {
	for at := range twoRounds {
		file := slices.Clone(twoRounds)
		file[at] ^= 0x40
		got, err := parse(file)
		if torn := at >= len(file)-len(lastFrame); torn && (err != nil || len(got) != 2) || !torn && !errors.Is(err, ErrDamaged) {
			t.Errorf("byte %d is wrong: %d entries, %v", at, len(got), err)
		}
		if _, err := parse(twoRounds[:at]); err != nil {
			t.Errorf("cut at byte %d: %v", at, err)
		}
	}
}

func TestNewerFormatIsRefused(t *testing.T) {
	if _, err := parse(slices.Concat(frameOf([]byte("tidemark journal 2")), lastFrame)); err == nil || errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}

func TestFullFileIsUsedAgain(t *testing.T) {
	mem := vfs.NewMem()
	f := NewFile(mem, "/journal", 1000)
	var err error
	for i := 0; err == nil && i < 100; i++ {
		err = f.Append(roundOf(first))
	}
	if !errors.Is(err, ErrNoRoom) || f.size != 1000 {
		t.Fatalf("at %d bytes: %v", f.size, err)
	}
	if err := errors.Join(f.Reset(), f.Append(roundOf(first))); err != nil {
		t.Fatal(err)
	}
	if got, err := Read(mem.CrashClone(vfs.CrashOptions{}), "/journal"); len(got) != 1 || err != nil {
		t.Errorf("%d entries, want the one after the reset: %v", len(got), err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(twoRounds)
	f.Add(bodyOf(first, second))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = parse(b)
		entries, err := parse(slices.Concat(frameOf([]byte(signature)), frameOf(b)))
		if err == nil && len(b) > 0 && !bytes.Equal(bodyOf(entries...), b) {
			t.Errorf("%x reads as %v", b, entries)
		}
	})
}

// The directory of the test may or may not allow direct I/O; both must give the same file.
func TestRoundsOfAnySizeOnARealDisk(t *testing.T) {
	path := filepath.Join(t.TempDir(), "journal")
	f := NewFile(vfs.OS(), path, 1<<20)
	defer f.Close()
	for _, sizes := range [][]int{{1, blockBytes - 200, 3, 300_000, 3 * blockBytes}, {5, 6}} {
		var want []Entry
		for i, n := range sizes {
			e := first
			e.Batches = bytes.Repeat([]byte{byte(i + 1)}, n)
			if err := f.Append(roundOf(e)); err != nil {
				t.Fatal(err)
			}
			want = append(want, e)
		}
		if got, err := Read(vfs.OS(), path); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%d of %d entries: %v", len(got), len(want), err)
		}
		if err := f.Reset(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestAStartReadsOnlyAsFarAsTheRoundsGo(t *testing.T) {
	var readBytes int
	mem := vfs.NewMem()
	files := errfs.Wrap(mem, errfs.Hooks{After: func(op errfs.Op, _ error) {
		if op.Kind == errfs.Read {
			readBytes += op.SizeBytes
		}
	}})
	f := NewFile(files, "/journal", 64<<20)
	large := roundOf(Entry{Tail: segment.Tail{Batches: make([]byte, 2<<20)}})
	for _, rounds := range []int{12, 4, 0} {
		err := f.Reset()
		for range rounds {
			err = errors.Join(err, f.Append(large))
		}
		readBytes = 0
		entries, readErr := Read(files, "/journal")
		if err != nil || readErr != nil || len(entries) != rounds || readBytes > rounds*large.SizeBytes()+searchBytes+blockBytes {
			t.Fatalf("%d of %d entries from %d bytes: %v, %v", len(entries), rounds, readBytes, err, readErr)
		}
	}
	if err := errors.Join(f.Append(large), f.Append(large), f.Append(large)); err != nil {
		t.Fatal(err)
	}
	if _, err := f.f.WriteAt(make([]byte, 2<<20), 1<<20); err != nil {
		t.Fatal(err)
	}
	if _, err := Read(files, "/journal"); !errors.Is(err, ErrDamaged) {
		t.Errorf("two damaged rounds before a whole one: %v", err)
	}
}
