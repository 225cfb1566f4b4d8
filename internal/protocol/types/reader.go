package types

import (
	"encoding/binary"
	"errors"
)

// ReadersTag is the tagged field of ListOffsets in which a leader tells who reads a
// partition. Kafka does not know it. A client that wants to know puts the empty field into
// the partition of its request; the answer has it in the partition of the response.
const ReadersTag = 10_001

// CommittedSinceTag is the tagged field of OffsetFetch in which a coordinator tells since when
// an offset has been the committed one, in Unix milliseconds (8 bytes). A client that wants to
// know puts the empty field into the group of its request; the answer has it in the
// partitions of the response.
const CommittedSinceTag = 10_002

// StreamsStatusTag is the tagged field of StreamsGroupDescribe in which a coordinator repeats the status of a
// group's heartbeats, as text. The request has it empty.
const StreamsStatusTag = 10_080

// Reader is a consumer as the leader of a partition sees it: by its fetches.
type Reader struct {
	ClientID string
	Host     string // the IP address
	// Position is the next offset that the consumer will fetch. It may have received more,
	// up to the size of one response.
	Position int64
	// IdleMs is the time since its last fetch, and ReadingMs since its first one.
	IdleMs, ReadingMs int64
}

// MaxReaders bounds the readers of one partition.
const MaxReaders = 16

// AppendReaders appends the value of ReadersTag (docs/formats/wire.md).
func AppendReaders(dst []byte, readers []Reader) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(readers)))
	for i := range readers {
		r := &readers[i]
		for _, s := range []string{r.ClientID, r.Host} {
			dst = binary.AppendUvarint(dst, uint64(len(s)))
			dst = append(dst, s...)
		}
		for _, n := range []int64{r.Position, r.IdleMs, r.ReadingMs} {
			dst = binary.AppendUvarint(dst, uint64(max(0, n)))
		}
	}
	return dst
}

var errReaders = errors.New("the readers of a partition are malformed")

// ParseReaders reads the output of AppendReaders.
func ParseReaders(b []byte) ([]Reader, error) {
	var bad bool
	number := func() int64 {
		n, size := binary.Uvarint(b)
		if size <= 0 || n > 1<<62 {
			bad = true
			return 0
		}
		b = b[size:]
		return int64(n)
	}
	text := func() string {
		n := number()
		if bad || n > int64(len(b)) {
			bad = true
			return ""
		}
		s := string(b[:n])
		b = b[n:]
		return s
	}
	count := number()
	if bad || count > MaxReaders {
		return nil, errReaders
	}
	readers := make([]Reader, count)
	for i := range readers {
		r := &readers[i]
		r.ClientID, r.Host = text(), text()
		r.Position, r.IdleMs, r.ReadingMs = number(), number(), number()
	}
	if bad || len(b) > 0 {
		return nil, errReaders
	}
	return readers, nil
}
