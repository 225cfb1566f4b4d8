package recordschema

import (
	"encoding/binary"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Types of the records in __share_group_state (KIP-932). The type is in the first two bytes of the key.
const (
	ShareSnapshotType int16 = 0
	ShareUpdateType   int16 = 1
)

// queueNotesTag is our tagged field of both values. It has sharereport.Notes.
const queueNotesTag = 10_000

// DeliveryState is the state of a record in a share group.
type DeliveryState int8

// The states. Acquired is never stored, and Archiving only by Apache Kafka.
const (
	Available DeliveryState = iota
	Acquired
	Acknowledged
	Archiving
	Archived
)

// StateBatch is a range of offsets in one state.
type StateBatch struct {
	First, Last int64
	State       DeliveryState
	Deliveries  int16
}

func walkStateBatch(c *codec, b *StateBatch) {
	c.int64(&b.First)
	c.int64(&b.Last)
	c.int8((*int8)(&b.State))
	c.int16(&b.Deliveries)
	c.tags(new([]RawTag))
}

// AppendShareStateKey appends the key of a snapshot or an update.
func AppendShareStateKey(dst []byte, recordType int16, k types.QueueKey) []byte {
	dst = appendShortString(binary.BigEndian.AppendUint16(dst, uint16(recordType)), k.Group)
	return binary.BigEndian.AppendUint32(append(dst, k.TopicID[:]...), uint32(k.Partition))
}

// ParseShareStateKey parses a key. Of an unknown type it returns nothing more.
func ParseShareStateKey(b []byte) (recordType int16, k types.QueueKey, err error) {
	c := codec{buf: b, decode: true}
	if c.int16(&recordType); recordType != ShareSnapshotType && recordType != ShareUpdateType {
		return recordType, k, nil
	}
	k.Group = c.shortString()
	c.uuid(&k.TopicID)
	c.int32(&k.Partition)
	if c.err == nil && len(c.buf) > 0 {
		c.fail("%d bytes left over after the key", len(c.buf))
	}
	return recordType, k, c.err
}

// ShareUpdateValue is a change of a queue. Its batches are merged into those before. Like a snapshot, it is
// encoded by AppendConsumerGroupValue.
type ShareUpdateValue struct {
	SnapshotEpoch int32
	LeaderEpoch   int32
	StartOffset   int64
	// Finished is Kafka's DeliveryCompleteCount, or -1 if unknown.
	Finished int32
	Batches  []StateBatch
	// Notes has sharereport.Notes, or is nil.
	Notes       []byte
	UnknownTags []RawTag
}

func (v *ShareUpdateValue) walk(c *codec) {
	c.int32(&v.SnapshotEpoch)
	c.int32(&v.LeaderEpoch)
	c.int64(&v.StartOffset)
	v.walkBatches(c)
}

func (v *ShareUpdateValue) walkBatches(c *codec) {
	array(c, &v.Batches, false, walkStateBatch)
	if c.decode {
		v.Finished = -1
	}
	c.tags(&v.UnknownTags, tag{0, v.Finished != -1, func() { c.int32(&v.Finished) }}, tag{queueNotesTag, v.Notes != nil, func() { c.bytes(&v.Notes) }})
}

// ShareSnapshotValue is the whole state of a queue.
type ShareSnapshotValue struct {
	ShareUpdateValue
	StateEpoch        int32
	CreateMs, WriteMs int64
}

func (v *ShareSnapshotValue) walk(c *codec) {
	c.int32(&v.SnapshotEpoch)
	c.int32(&v.StateEpoch)
	c.int32(&v.LeaderEpoch)
	c.int64(&v.StartOffset)
	c.int64(&v.CreateMs)
	c.int64(&v.WriteMs)
	v.walkBatches(c)
}
