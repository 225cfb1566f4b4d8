package quorum

import (
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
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

// describe returns the field with which a controller tells who and where it is: a VotersRecord that has only
// this node. The receiver may not have the batch that names the sender, and must answer all the same.
func describe(self Voter) []byte {
	value := recordschema.AppendControlValue(nil, votersRecord([]Voter{self}))
	return protowire.AppendBytes(protowire.AppendTag(nil, senderTag, protowire.BytesType), value)
}

// senderOf returns the value of that field, or nil if the message has none.
func senderOf(m *raftpb.Message) []byte {
	for rest := []byte(m.ProtoReflect().GetUnknown()); len(rest) > 0; {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			break
		}
		if number == senderTag && kind == protowire.BytesType {
			_, _, head := protowire.ConsumeTag(rest)
			value, _ := protowire.ConsumeBytes(rest[head:])
			return value
		}
		rest = rest[size:]
	}
	return nil
}

func decodeSender(value []byte) (Voter, error) {
	r, err := recordschema.ParseControlRecord(recordschema.AppendControlKey(nil, recordschema.ControlKRaftVoters), value)
	if err != nil {
		return Voter{}, err
	}
	voters := votersFrom(r.(*recordschema.VotersRecord))
	if len(voters) != 1 {
		return Voter{}, errorf("a sender describes %d nodes", len(voters))
	}
	return voters[0], nil
}
