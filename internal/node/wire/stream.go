package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// KeyStream is the key of Tidemark's own API that turns a connection into a replication stream. After the response, the
// leader sends frames and the follower acknowledgements. ApiVersions does not list it. docs/formats/replication.md has
// the bytes.
const KeyStream int16 = 20_003

// MaxStreamPartitions bounds the partitions of a stream, and of each list in its messages.
const MaxStreamPartitions = 10_000

// streamAPI has the methods that kmsg wants of a request and a response. There is only version 0.
type streamAPI struct{ raftAPI }

func (streamAPI) Key() int16 { return KeyStream }

// StreamRequest opens a stream.
type StreamRequest struct {
	streamAPI
	ReplicaID    int32
	ReplicaEpoch int64
	// HeartbeatMs is the longest time between two frames.
	HeartbeatMs int32
	// MaxBytes limits the records in flight. One batch may exceed it.
	MaxBytes int32
}

// ResponseKind implements kmsg.Request.
func (*StreamRequest) ResponseKind() kmsg.Response { return &StreamResponse{} }

// AppendTo implements kmsg.Request.
func (r *StreamRequest) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt64(kbin.AppendInt32(dst, r.ReplicaID), r.ReplicaEpoch)
	return kbin.AppendInt32(kbin.AppendInt32(dst, r.HeartbeatMs), r.MaxBytes)
}

// ReadFrom implements kmsg.Request.
func (r *StreamRequest) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.ReplicaID, r.ReplicaEpoch = b.Int32(), b.Int64()
	r.HeartbeatMs, r.MaxBytes = b.Int32(), b.Int32()
	return completeStream(&b, "the request for a stream")
}

// StreamResponse says whether the stream has begun.
type StreamResponse struct {
	streamAPI
	ErrorCode int16
}

// RequestKind implements kmsg.Response.
func (*StreamResponse) RequestKind() kmsg.Request { return &StreamRequest{} }

// AppendTo implements kmsg.Response.
func (r *StreamResponse) AppendTo(dst []byte) []byte { return kbin.AppendInt16(dst, r.ErrorCode) }

// ReadFrom implements kmsg.Response.
func (r *StreamResponse) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.ErrorCode = b.Int16()
	return completeStream(&b, "the response for a stream")
}

func completeStream(b *kbin.Reader, what string) error {
	if err := b.Complete(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrMalformed, what, err)
	}
	return nil
}

// StreamAck is a follower's message. It names only the partitions that have changed since the last one.
type StreamAck struct {
	// Frames is how many frames the follower has applied.
	Frames uint64
	// DelayUs is the time since the last of them arrived.
	DelayUs uint32
	// ReadsPacks is set while the follower wants pointers to packs in place of records.
	ReadsPacks bool
	Health     []byte
	Positions  []StreamPosition
	Left       []types.PartitionKey
}

// StreamPosition is where a follower's log ends. The first one of a generation asks for the records from Offset on.
type StreamPosition struct {
	types.PartitionKey
	Generation                uint32
	LeaderEpoch, LastEpoch    int32
	Offset, Durable, LogStart int64
	MaxBytes                  int32 // of this partition in one frame
	KeepsCommitted            bool
	AwaitsHighWatermark       bool
	Holds                     bool // only Durable counts
}

const keepsCommittedBit, awaitsHighWatermarkBit, holdsBit = 1, 2, 4

func bitIf(set bool, bit int8) int8 {
	if set {
		return bit
	}
	return 0
}

func appendPartitionKey(dst []byte, k types.PartitionKey) []byte {
	return kbin.AppendInt32(append(dst, k.TopicID[:]...), k.Partition)
}

func readPartitionKey(b *kbin.Reader) types.PartitionKey {
	return types.PartitionKey{TopicID: b.Uuid(), Partition: b.Int32()}
}

// AppendTo appends the message without its size.
func (a *StreamAck) AppendTo(dst []byte) []byte {
	dst = kbin.AppendUint32(kbin.AppendInt64(dst, int64(a.Frames)), a.DelayUs)
	dst = kbin.AppendBytes(kbin.AppendBool(dst, a.ReadsPacks), a.Health)
	dst = kbin.AppendArrayLen(dst, len(a.Positions))
	for i := range a.Positions {
		p := &a.Positions[i]
		dst = kbin.AppendUint32(appendPartitionKey(dst, p.PartitionKey), p.Generation)
		dst = kbin.AppendInt32(kbin.AppendInt32(dst, p.LeaderEpoch), p.LastEpoch)
		dst = kbin.AppendInt64(kbin.AppendInt64(kbin.AppendInt64(dst, p.Offset), p.Durable), p.LogStart)
		dst = kbin.AppendInt32(dst, p.MaxBytes)
		dst = kbin.AppendInt8(dst, bitIf(p.KeepsCommitted, keepsCommittedBit)|bitIf(p.AwaitsHighWatermark, awaitsHighWatermarkBit)|
			bitIf(p.Holds, holdsBit))
	}
	dst = kbin.AppendArrayLen(dst, len(a.Left))
	for _, k := range a.Left {
		dst = appendPartitionKey(dst, k)
	}
	return dst
}

// ReadFrom reuses the memory of the lists. Health points into src.
func (a *StreamAck) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	a.Frames, a.DelayUs, a.ReadsPacks, a.Health = uint64(b.Int64()), b.Uint32(), b.Bool(), b.Bytes()
	a.Positions, a.Left = a.Positions[:0], a.Left[:0]
	n := b.ArrayLen()
	for ; n > 0 && n <= MaxStreamPartitions && b.Ok(); n-- {
		p := StreamPosition{PartitionKey: readPartitionKey(&b), Generation: b.Uint32(), LeaderEpoch: b.Int32(), LastEpoch: b.Int32()}
		p.Offset, p.Durable, p.LogStart, p.MaxBytes = b.Int64(), b.Int64(), b.Int64(), b.Int32()
		flags := b.Int8()
		p.KeepsCommitted, p.AwaitsHighWatermark = flags&keepsCommittedBit != 0, flags&awaitsHighWatermarkBit != 0
		p.Holds = flags&holdsBit != 0
		a.Positions = append(a.Positions, p)
	}
	if n <= 0 {
		n = b.ArrayLen()
	}
	if n > MaxStreamPartitions {
		return fmt.Errorf("%w: %d partitions in an acknowledgement", ErrTooMany, n)
	}
	for ; n > 0 && b.Ok(); n-- {
		a.Left = append(a.Left, readPartitionKey(&b))
	}
	return completeStream(&b, "an acknowledgement")
}

// StreamEntry is one partition of a frame, which is a sequence of them. An empty frame is a heartbeat.
type StreamEntry struct {
	types.PartitionKey
	Generation uint32
	// An error ends the generation. So does NeedsFetch, which says that the logs must be compared by a Fetch.
	ErrorCode      int16
	NeedsFetch     bool
	LeaderCompacts bool
	// From is where the follower's log must end before this entry, and To where it ends after it. To is -1 if the
	// leader does not know, and waits to be told.
	From, To                int64
	HighWatermark, LogStart int64
	// Records is set by ReadStreamFrame, and points into the frame.
	Records []byte
	// Pointer, if it is set, takes the place of the records.
	Pointer PackPointer
}

// PackID is a tier.TransitID.
type PackID struct {
	TimeMs int64
	Random uint64
}

// PackPointer says where an entry's records are in a pack of the leader.
type PackPointer struct {
	Pack                PackID
	Position, SizeBytes int32
	CRC                 uint32
}

// IsSet reports whether it points to any records.
func (p *PackPointer) IsSet() bool { return p.SizeBytes > 0 }

// End returns the position after the records.
func (p *PackPointer) End() int64 { return int64(p.Position) + int64(p.SizeBytes) }

func (p *PackPointer) appendTo(dst []byte) []byte {
	dst = kbin.AppendInt64(kbin.AppendInt64(dst, p.Pack.TimeMs), int64(p.Pack.Random))
	return kbin.AppendUint32(kbin.AppendInt32(kbin.AppendInt32(dst, p.Position), p.SizeBytes), p.CRC)
}

func readPackPointer(b *kbin.Reader) PackPointer {
	return PackPointer{Pack: PackID{TimeMs: b.Int64(), Random: uint64(b.Int64())}, Position: b.Int32(), SizeBytes: b.Int32(), CRC: b.Uint32()}
}

const needsFetchBit, leaderCompactsBit, pointerBit = 1, 2, 4

// AppendStreamEntry appends e to a frame, and moves records there. An entry with a pointer has none.
func AppendStreamEntry(frame *Payload, e *StreamEntry, records *Payload) {
	frame.grow(func(dst []byte) []byte {
		dst = kbin.AppendUint32(appendPartitionKey(dst, e.PartitionKey), e.Generation)
		dst = kbin.AppendInt16(dst, e.ErrorCode)
		dst = kbin.AppendInt8(dst, bitIf(e.NeedsFetch, needsFetchBit)|bitIf(e.LeaderCompacts, leaderCompactsBit)|
			bitIf(e.Pointer.IsSet(), pointerBit))
		dst = kbin.AppendInt64(kbin.AppendInt64(dst, e.From), e.To)
		dst = kbin.AppendInt64(kbin.AppendInt64(dst, e.HighWatermark), e.LogStart)
		if e.Pointer.IsSet() {
			return e.Pointer.appendTo(dst)
		}
		return kbin.AppendInt32(dst, int32(records.SizeBytes()))
	})
	frame.AppendPayload(records)
}

// ReadStreamFrame appends the entries of a frame to dst.
func ReadStreamFrame(dst []StreamEntry, frame []byte) ([]StreamEntry, error) {
	b := kbin.Reader{Src: frame}
	for n := 0; len(b.Src) > 0 && b.Ok(); n++ {
		if n == MaxStreamPartitions {
			return dst, fmt.Errorf("%w: more than %d partitions in a frame", ErrTooMany, n)
		}
		e := StreamEntry{PartitionKey: readPartitionKey(&b), Generation: b.Uint32(), ErrorCode: b.Int16()}
		flags := b.Int8()
		e.NeedsFetch, e.LeaderCompacts = flags&needsFetchBit != 0, flags&leaderCompactsBit != 0
		e.From, e.To = b.Int64(), b.Int64()
		e.HighWatermark, e.LogStart = b.Int64(), b.Int64()
		if flags&pointerBit == 0 {
			e.Records = b.Bytes()
		} else if e.Pointer = readPackPointer(&b); !e.Pointer.IsSet() || e.Pointer.Position < 0 {
			return dst, fmt.Errorf("%w: a pointer to %d bytes at %d", ErrMalformed, e.Pointer.SizeBytes, e.Pointer.Position)
		}
		dst = append(dst, e)
	}
	return dst, completeStream(&b, "a frame of a stream")
}
