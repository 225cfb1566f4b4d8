package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/client/logbounds"
)

// Subtopology is a part of the topology of a streams group (KIP-1071). It has a task for each partition of its inputs.
type Subtopology struct {
	// Sources are the user's topics that it reads, and RepartitionSources those that another subtopology writes.
	Sources, RepartitionSources []string
	RepartitionSinks            []string
	Changelogs                  []string
}

// Topology returns the subtopologies of a streams group, also of one without members. It returns none if no member
// has sent a topology yet.
func (r *Reader) Topology(ctx context.Context, g *Group) ([]Subtopology, error) {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{g.Name}
	resp, err := r.Ask(ctx, g.Coordinator, req)
	if err != nil {
		return nil, err
	}
	described := resp.(*kmsg.StreamsGroupDescribeResponse).Groups
	if len(described) != 1 {
		return nil, logbounds.ErrNoAnswer
	}
	if err := kerr.ErrorForCode(described[0].ErrorCode); err != nil || described[0].Topology == nil {
		return nil, err
	}
	names := func(topics []kmsg.TopicInfo) (all []string) {
		for _, t := range topics {
			all = append(all, t.Topic)
		}
		return all
	}
	var parts []Subtopology
	for _, s := range described[0].Topology.Subtopologies {
		parts = append(parts, Subtopology{
			Sources: s.SourceTopics, RepartitionSources: names(s.RepartitionSourceTopics),
			RepartitionSinks: s.RepartitionSinkTopics, Changelogs: names(s.StateChangelogTopics),
		})
	}
	return parts, nil
}
