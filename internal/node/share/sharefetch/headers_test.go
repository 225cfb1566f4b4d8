package sharefetch

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// countedFile counts what is done with it.
type countedFile struct {
	*bytes.Reader
	readBytes, releases int
}

func (f *countedFile) Fd() (uintptr, bool) { return 42, true }
func (f *countedFile) Release()            { f.releases++ }

func (f *countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.readBytes += len(p)
	return f.Reader.ReadAt(p, off)
}

func TestFetchReadsHeadersAndSendsRangesOfTheFile(t *testing.T) {
	const batches = 4
	var log []byte
	for offset := range int64(batches) {
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: offset})
		b.Append(0, nil, make([]byte, 1<<20))
		built, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		log = append(log, built...)
	}
	f, size := &countedFile{Reader: bytes.NewReader(log)}, len(log)/batches
	s, err := scan(wire.Range{File: f, Len: len(log)}, nil, 0, batches)
	if err != nil {
		t.Fatal(err)
	}
	var records, response wire.Payload
	s.appendTo(&records, []int{0, 1, 3})
	s.file.Release()
	wire.AppendShareFetchResponse(&response, wire.RequestHeader{Key: int16(kmsg.ShareFetch), Version: 1}, &kmsg.ShareFetchResponse{
		Topics: []kmsg.ShareFetchResponseTopic{{Partitions: make([]kmsg.ShareFetchResponseTopicPartition, 1)}},
	}, []*wire.Payload{&records})
	var sizes []int
	for c := range response.Chunks() {
		if c.Range.File == nil {
			continue
		}
		if fd, _ := c.Range.File.Fd(); fd == 42 { // which sendfile needs
			sizes = append(sizes, c.Range.Len)
		}
	}
	held := f.releases == 0
	response.Release()
	if !slices.Equal(sizes, []int{2 * size, size}) || f.readBytes > batches*windowBytes || !held || f.releases != 1 {
		t.Errorf("ranges of %v bytes, %d bytes read, %d releases", sizes, f.readBytes, f.releases)
	}
}
