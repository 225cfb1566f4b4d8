package share

import (
	"maps"
	"slices"

	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// assignment is the partitions of one member.
type assignment = []rs.ConsumerGroupTopicPartitions

func equal(a, b assignment) bool {
	return slices.EqualFunc(a, b, func(x, y rs.ConsumerGroupTopicPartitions) bool {
		return x.TopicID == y.TopicID && slices.Equal(x.Partitions, y.Partitions)
	})
}

// assign is the assignor "simple". It shares out each topic among its subscribers, so that each gets a
// partition and all partitions have equally many members. Members keep what they have where that allows it.
func assign(subscriptions map[string][]string, topics []rs.QueueTopic, before map[string]assignment) map[string]assignment {
	out, ids := map[string]assignment{}, slices.Sorted(maps.Keys(subscriptions))
	for _, t := range topics {
		members := slices.DeleteFunc(slices.Clone(ids), func(id string) bool { return !slices.Contains(subscriptions[id], t.Name) })
		if len(members) == 0 || len(t.Partitions) == 0 {
			continue
		}
		had := make([][]int32, len(members))
		for i, id := range members {
			if at := slices.IndexFunc(before[id], func(old rs.ConsumerGroupTopicPartitions) bool { return old.TopicID == t.TopicID }); at >= 0 {
				had[i] = before[id][at].Partitions
			}
		}
		for i, partitions := range shareOut(t.Partitions, had) {
			slices.Sort(partitions)
			out[members[i]] = append(out[members[i]], rs.ConsumerGroupTopicPartitions{TopicID: t.TopicID, Partitions: partitions})
		}
	}
	return out
}

// shareOut returns the partitions of each member, given those that it had.
func shareOut(partitions []int32, had [][]int32) [][]int32 {
	members := len(had)
	perPartition := (members + len(partitions) - 1) / len(partitions)
	free := make(map[int32]int, len(partitions))
	for _, p := range partitions {
		free[p] = perPartition
	}
	places := perPartition * len(partitions)
	quota, spare := places/members, places%members // so many members get one more
	got := make([][]int32, members)
	for i := range had {
		for _, p := range had[i] {
			if free[p] == 0 || len(got[i]) > quota || len(got[i]) == quota && spare == 0 {
				continue
			}
			if len(got[i]) == quota {
				spare--
			}
			free[p]--
			got[i] = append(got[i], p)
		}
	}
	for _, p := range partitions {
		for range free[p] {
			least := -1
			for i := range got {
				if (least < 0 || len(got[i]) < len(got[least])) && (perPartition == 1 || !slices.Contains(got[i], p)) {
					least = i
				}
			}
			got[least] = append(got[least], p)
		}
	}
	return got
}
