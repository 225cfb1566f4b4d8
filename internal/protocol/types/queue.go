package types

import (
	"fmt"
	"strconv"
	"strings"
)

// QueueKey names the queue of one share group in one partition.
type QueueKey struct {
	Group     string
	TopicID   UUID
	Partition int32
}

// String returns the key by which FindCoordinator finds the queue's state (SharePartitionKey).
func (k QueueKey) String() string { return fmt.Sprintf("%s:%s:%d", k.Group, k.TopicID, k.Partition) }

// ParseQueueKey is the reverse of String. The name of a group may have colons.
func ParseQueueKey(s string) (k QueueKey, ok bool) {
	parts := strings.Split(s, ":")
	n := len(parts)
	if n < 3 {
		return k, false
	}
	partition, errPartition := strconv.ParseInt(parts[n-1], 10, 32)
	id, errID := ParseUUID(parts[n-2])
	k = QueueKey{Group: strings.Join(parts[:n-2], ":"), TopicID: id, Partition: int32(partition)}
	return k, errPartition == nil && errID == nil && strings.TrimSpace(k.Group) != ""
}

// DeadLetterPrefix begins the names of the headers that say where a dead letter comes from (KIP-1191): topic,
// partition, offset, group, delivery.count and message.
const DeadLetterPrefix = "__dlq.errors."

// DeadLetterOmitted is our header on a letter that lacks its record although the group copies records. It says why.
const DeadLetterOmitted = DeadLetterPrefix + "omitted"
