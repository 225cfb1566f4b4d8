package quorum

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/tidemark-io/tidemark/internal/kerrors"
	"github.com/tidemark-io/tidemark/internal/record"
)

const (
	// maxAppendBytes is how many bytes of entries raft puts into a message, unless a single one
	// is larger.
	maxAppendBytes = 1 << 20
	// maxMessageFields allows a message that is full of the smallest batches.
	maxMessageFields = 2 * maxAppendBytes / record.HeaderSize
	// entriesField is the number of raftpb.Message.Entries. All other fields together have at
	// most maxOtherBytes.
	entriesField  = 7
	maxOtherBytes = 4096
	// senderTag is the number of a field of our own, in which the sender describes itself.
	senderTag = 10_000
)

// EncodeMessage returns a raft message as it travels between voters.
func EncodeMessage(m *raftpb.Message) ([]byte, error) { return proto.Marshal(m) }

// DecodeMessage is the inverse of EncodeMessage. The result shares no memory with b.
//
// It counts the fields first, because two bytes of protobuf can become a hundred in memory.
func DecodeMessage(b []byte) (*raftpb.Message, error) {
	for rest, fields, otherBytes := b, 0, 0; len(rest) > 0; fields++ {
		number, _, size := protowire.ConsumeField(rest)
		if number != entriesField {
			otherBytes += size
		}
		if size < 0 || fields > maxMessageFields || otherBytes > maxOtherBytes {
			return nil, kerrors.New(kerrors.InvalidRequest, "a raft message of %d bytes is malformed or too large", len(b))
		}
		rest = rest[size:]
	}
	m := &raftpb.Message{}
	if err := proto.Unmarshal(b, m); err != nil {
		return nil, kerrors.Wrap(kerrors.InvalidRequest, err, "decode a raft message")
	}
	return m, nil
}
