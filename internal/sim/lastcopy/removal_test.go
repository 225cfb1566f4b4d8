package lastcopy

import (
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	logDir     = "/disk1/orders-1"
	theSegment = logDir + "/0.log"
)

var (
	removesSegment = errfs.Op{Kind: errfs.Remove, Path: theSegment}
	allOffsets     = []int64{0, 1, 2}
)

type files map[string][]byte

// batches has one batch for each id, from offset 0 on.
func batches(t *testing.T, ids ...uint32) (data []byte) {
	t.Helper()
	for offset, id := range ids {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: int64(offset)})
		builder.Append(1, nil, []byte("value"), record.Header{Key: "id", Value: binary.BigEndian.AppendUint32(nil, id)})
		batch, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		data = append(data, batch...)
	}
	return data
}

func flipped(data []byte, at int) []byte {
	data = slices.Clone(data)
	data[at] ^= 1
	return data
}

func diskWith(t *testing.T, layers ...files) vfs.FS {
	t.Helper()
	disk := vfs.NewMem()
	for _, layer := range layers {
		for path, data := range layer {
			disk.MkdirAll(filepath.Dir(path))
			file, err := disk.Create(path)
			if err != nil {
				t.Fatal(err)
			}
			file.WriteAt(data, 0)
			file.Close()
		}
	}
	return disk
}

func threeCommitted() Partition {
	p := Partition{End: 3}
	for _, offset := range allOffsets {
		p.Writes = append(p.Writes, Write{ID: uint32(offset), Key: fmt.Sprint("k", offset), Offset: offset, IsKept: true})
	}
	return p
}

// lostOffsets judges an operation on a disk that has theSegment with three records, and own.
func lostOffsets(t *testing.T, op errfs.Op, p Partition, own, other files) (offsets []int64) {
	t.Helper()
	removal, removes := RemovalBy(op, diskWith(t, files{theSegment: batches(t, 0, 1, 2)}, own))
	if !removes {
		return nil
	}
	for _, lost := range removal.LastCopies(p, []vfs.FS{diskWith(t, other)}) {
		offsets = append(offsets, lost.Offset)
	}
	return offsets
}

func TestEachWayToRemoveRecordsIsJudged(t *testing.T) {
	rename := func(from, to string) errfs.Op { return errfs.Op{Kind: errfs.Rename, Path: from, NewPath: to} }
	whole, first := batches(t, 0, 1, 2), batches(t, 0)
	const swap, deleted, stray = theSegment + ".swap", theSegment + ".deleted", logDir + ".a-stray"
	for name, c := range map[string]struct {
		op   errfs.Op
		own  files
		want []int64
	}{
		"removed":          {op: removesSegment, want: allOffsets},
		"created again":    {op: errfs.Op{Kind: errfs.Create, Path: theSegment}, want: allOffsets},
		"cut in a batch":   {op: errfs.Op{Kind: errfs.Truncate, Path: theSegment, Offset: int64(len(first) + 1)}, want: []int64{1, 2}},
		"extended":         {op: errfs.Op{Kind: errfs.Truncate, Path: theSegment, Offset: 1 << 20}},
		"with its log":     {op: errfs.Op{Kind: errfs.RemoveAll, Path: logDir}, want: allOffsets},
		"segment retired":  {op: rename(theSegment, deleted), want: allOffsets},
		"log retired":      {op: rename(logDir, logDir+".a-delete"), want: allOffsets},
		"log set aside":    {op: rename(logDir, stray)},
		"replaced":         {op: rename(swap, theSegment), own: files{swap: whole}},
		"replaced by less": {op: rename(swap, theSegment), own: files{swap: first}, want: []int64{1, 2}},
		"rubbish removed":  {op: errfs.Op{Kind: errfs.Remove, Path: deleted}, own: files{theSegment: nil, deleted: whole}},
		"stray removed": {
			op: errfs.Op{Kind: errfs.RemoveAll, Path: stray}, own: files{theSegment: first, stray + "/0.log": whole}, want: []int64{1, 2},
		},
	} {
		if got := lostOffsets(t, c.op, threeCommitted(), c.own, nil); !slices.Equal(got, c.want) {
			t.Errorf("%s: the offsets %v are lost, want %v", name, got, c.want)
		}
	}
}

func TestOnlyAReadableRecordIsACopy(t *testing.T) {
	whole := batches(t, 0, 1, 2)
	const lengthAt = 11
	for name, c := range map[string]struct {
		own, other files
		want       []int64
	}{
		"another replica":    {other: files{theSegment: whole}},
		"a stray":            {other: files{logDir + ".a-stray/0.log": whole}},
		"a move to a disk":   {own: files{"/disk2/orders-1.a-future/0.log": whole}},
		"a fetched segment":  {own: files{theSegment + ".fetched.deleted": whole}},
		"a journal":          {other: files{"/disk1/journal.1": append([]byte("a frame"), whole...)}},
		"a flipped bit":      {other: files{theSegment: flipped(whole, len(whole)/2)}, want: []int64{1}},
		"a wrong length":     {other: files{theSegment: flipped(whole, lengthAt)}, want: []int64{0}},
		"damaged before":     {own: files{theSegment: flipped(whole, len(whole)/2)}, want: []int64{0, 2}},
		"a diverged replica": {other: files{theSegment: batches(t, 0, 8, 9)}, want: []int64{1, 2}},
		"diverged itself":    {own: files{theSegment: batches(t, 0, 8, 9)}, want: []int64{0}},
		"rubbish":            {other: files{theSegment + ".deleted": whole, logDir + ".a-delete/0.log": whole}, want: allOffsets},
		"another partition":  {other: files{logDir + "0/0.log": whole}, want: allOffsets},
	} {
		if got := lostOffsets(t, removesSegment, threeCommitted(), c.own, c.other); !slices.Equal(got, c.want) {
			t.Errorf("%s: the offsets %v are lost, want %v", name, got, c.want)
		}
	}
}

func TestEachExcuseCoversOnlyItsRecords(t *testing.T) {
	for name, c := range map[string]struct {
		change              func(*Partition)
		want, wantCompacted []int64
	}{
		"deleted":       {func(p *Partition) { p.Start = 1 }, []int64{1, 2}, []int64{1, 2}},
		"not committed": {func(p *Partition) { p.End = 2 }, []int64{0, 1}, []int64{0, 1}},
		"aborted":       {func(p *Partition) { p.Writes[1].IsKept = false }, []int64{0, 2}, []int64{0, 2}},
		"a tombstone":   {func(p *Partition) { p.Writes[1].IsTombstone = true }, allOffsets, []int64{0, 2}},
		"a newer value": {func(p *Partition) { p.Writes[2].Key = "k0" }, allOffsets, []int64{1, 2}},
		"a retry":       {func(p *Partition) { p.Writes[0].MayRepeat = true }, allOffsets, []int64{1, 2}},
		"a write without an answer": {
			func(p *Partition) { p.Writes = append(p.Writes, Write{ID: 3, Key: "k2", Offset: -1}) }, allOffsets, []int64{0, 1},
		},
	} {
		for isCompacted, want := range map[bool][]int64{false: c.want, true: c.wantCompacted} {
			p := threeCommitted()
			p.IsCompacted = isCompacted
			c.change(&p)
			if got := lostOffsets(t, removesSegment, p, nil, nil); !slices.Equal(got, want) {
				t.Errorf("%s, compacted %v: the offsets %v are lost, want %v", name, isCompacted, got, want)
			}
		}
	}
}
