package staged

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// IsOther reports whether a topic with the name of the plan's is not the one that the plan and its journal are about.
// A plan of an earlier release has no id, so its journal has to tell.
func (p *Plan) IsOther(s *State, id types.UUID) bool {
	known := []types.UUID{p.TopicID}
	for _, at := range slices.Concat(s.Barrier.Points, s.Ends, s.Reached) {
		known = append(known, at.TopicID)
	}
	return slices.ContainsFunc(known, func(was types.UUID) bool { return !was.IsZero() && was != id })
}

// replaced returns the topic of a change whose name belongs to another one by now, or "".
func (p *Plan) replaced(s *State, r *Reading) string {
	for _, topic := range []string{p.Topic, p.New} {
		was, is := r.Before.Find(topic, 0), r.Now.Find(topic, 0)
		switch {
		case is == nil:
		case was != nil && was.TopicID != is.TopicID,
			topic == p.Topic && p.IsOther(s, is.TopicID),
			topic == p.New && !s.NewTopicID.IsZero() && s.NewTopicID != is.TopicID:
			return topic
		}
	}
	return ""
}
