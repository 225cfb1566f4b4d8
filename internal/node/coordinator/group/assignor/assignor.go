package assignor

import (
	"bytes"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Partitions holds partitions of one topic, in ascending order.
type Partitions struct {
	TopicID    types.UUID
	Partitions []int32
}

// Assignment holds the partitions of one member, sorted by topic id. It has no entries
// without partitions. Assignments are shared, so do not modify them.
type Assignment []Partitions

// Count returns the number of partitions.
func (a Assignment) Count() int {
	n := 0
	for _, t := range a {
		n += len(t.Partitions)
	}
	return n
}

// Of returns the partitions of one topic.
func (a Assignment) Of(topic types.UUID) []int32 {
	i, ok := slices.BinarySearchFunc(a, topic, func(p Partitions, id types.UUID) int { return CompareIDs(p.TopicID, id) })
	if !ok {
		return nil
	}
	return a[i].Partitions
}

// Has reports whether a partition is in the assignment.
func (a Assignment) Has(topic types.UUID, partition int32) bool {
	_, ok := slices.BinarySearch(a.Of(topic), partition)
	return ok
}

// Equal reports whether two assignments are the same.
func (a Assignment) Equal(b Assignment) bool {
	return slices.EqualFunc(a, b, func(x, y Partitions) bool {
		return x.TopicID == y.TopicID && slices.Equal(x.Partitions, y.Partitions)
	})
}

// CompareIDs compares topic ids, for sorting.
func CompareIDs(a, b types.UUID) int { return bytes.Compare(a[:], b[:]) }

// Topic is a topic that members subscribe to.
type Topic struct {
	ID         types.UUID
	Partitions int32
	// Mirror means that the topic is copied from another cluster. No assignor cares.
	Mirror bool
	// Racks returns the racks of a partition's replicas; nil when no broker has
	// a rack.
	Racks func(partition int32) []string
}

// Member is one member of the group.
type Member struct {
	ID         string
	InstanceID string // "": a dynamic member
	Rack       string // "": unknown
	// Topics holds the ids of the topics that the member subscribes to, ascending. All of
	// them exist.
	Topics []types.UUID
	// Target is the member's present target assignment.
	Target Assignment
}

// Input is the input of an assignor.
type Input struct {
	Members []Member // in any order; the result has the same order
	Topics  map[types.UUID]Topic
}

// Func is an assignor. It returns the assignment of each member.
type Func func(in Input) []Assignment

// ByName returns the assignor with a name that Kafka uses: uniform or range.
func ByName(name string) (Func, bool) {
	switch name {
	case "uniform":
		return Uniform, true
	case "range":
		return Range, true
	}
	return nil, false
}

// order returns the indexes of the members in the order in which Range deals out
// partitions: static members by instance id, then the others by member id.
func order(members []Member) []int {
	out := make([]int, len(members))
	for i := range out {
		out[i] = i
	}
	slices.SortFunc(out, func(a, b int) int {
		x, y := &members[a], &members[b]
		switch {
		case x.InstanceID != "" && y.InstanceID != "":
			return strings.Compare(x.InstanceID, y.InstanceID)
		case x.InstanceID != "":
			return -1
		case y.InstanceID != "":
			return 1
		}
		return strings.Compare(x.ID, y.ID)
	})
	return out
}

// Range gives each member a range of consecutive partitions of each topic. If the
// partitions do not divide evenly, the first members get one more.
func Range(in Input) []Assignment {
	out := make([]Assignment, len(in.Members))
	subscribers := map[types.UUID]int{}
	for i := range in.Members {
		for _, t := range in.Members[i].Topics {
			subscribers[t]++
		}
	}
	type cursor struct{ next, extra int32 }
	at := map[types.UUID]*cursor{}
	for _, i := range order(in.Members) {
		for _, id := range in.Members[i].Topics {
			t, n := in.Topics[id], int32(subscribers[id])
			c := at[id]
			if c == nil {
				c = &cursor{extra: t.Partitions % n}
				at[id] = c
			}
			quota := t.Partitions / n
			if c.extra > 0 {
				quota++
				c.extra--
			}
			if quota == 0 {
				continue
			}
			ps := make([]int32, quota)
			for j := range ps {
				ps[j] = c.next
				c.next++
			}
			out[i] = append(out[i], Partitions{TopicID: id, Partitions: ps})
		}
	}
	return out
}
