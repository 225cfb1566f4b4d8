package segments_test

import (
	"log/slog"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/filecache"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/segments"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestIndexesOfAFetchedSegmentHaveRoomForEveryBatchAndAreSmallerThanItsRecords(t *testing.T) {
	const batches = 1000
	mem := vfs.NewMem()
	need := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	need(mem.MkdirAll(dir))
	o := segment.Options{
		Cache: filecache.New(mem, 0), Directory: segment.NewDirectory(dir), Logger: slog.New(slog.DiscardHandler),
		IndexIntervalBytes: 1, IndexBytes: 100,
	}
	l, _, err := segments.Open(func() segment.Options { return o }, segments.Start{Offset: batches})
	need(err)
	defer l.Close()
	seg, err := l.CreateFetched(0, int64(batches*len(batchAt(t, 0).Bytes)))
	need(err)
	defer seg.Close()
	for offset := range int64(batches) {
		need(seg.Append(batchAt(t, offset).Bytes))
	}
	need(seg.FlushIndexes())
	if seg.IndexFull() {
		t.Error("the indexes are full")
	}
	names, err := mem.List(dir)
	need(err)
	for _, name := range names {
		info, err := mem.Stat(l.Path(name))
		need(err)
		if info.Size() > seg.Size() {
			t.Errorf("%s has %d bytes, and the records have %d", name, info.Size(), seg.Size())
		}
	}
}
