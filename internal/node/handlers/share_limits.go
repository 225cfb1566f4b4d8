package handlers

import "github.com/twmb/franz-go/pkg/kmsg"

// sum adds up the partitions of a request's topics or groups. An entry without any costs something too.
func sum[T any](entries []T, partitions func(*T) int) (n int) {
	for i := range entries {
		n += max(1, partitions(&entries[i]))
	}
	return n
}

// namedQueues is named for the APIs of share groups.
func namedQueues(req kmsg.Request) int {
	switch req := req.(type) {
	case *kmsg.ShareFetchRequest:
		return sum(req.Topics, func(t *kmsg.ShareFetchRequestTopic) int { return len(t.Partitions) }) +
			sum(req.ForgottenTopicsData, func(t *kmsg.ShareFetchRequestForgottenTopicsData) int { return len(t.Partitions) })
	case *kmsg.ShareAcknowledgeRequest:
		return sum(req.Topics, func(t *kmsg.ShareAcknowledgeRequestTopic) int { return len(t.Partitions) })
	case *kmsg.ShareGroupHeartbeatRequest:
		return len(req.SubscribedTopicNames)
	case *kmsg.AlterShareGroupOffsetsRequest:
		return sum(req.Topics, func(t *kmsg.AlterShareGroupOffsetsRequestTopic) int { return len(t.Partitions) })
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return len(req.Topics)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		return sum(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) int {
			return sum(g.Topics, func(t *kmsg.DescribeShareGroupOffsetsRequestGroupTopic) int { return len(t.Partitions) })
		})
	}
	return 0
}
