package streams

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits of a topology. The records of a member with all tasks still fit one batch.
const (
	maxSubtopologies      = 1000
	maxSubtopologyIDBytes = 255
	maxTopics             = 10_000 // each mention counts
	maxTopicSettings      = 100_000
	maxTopicSettingsBytes = 4 << 20
	maxTasks              = 50_000
)

// Limits of what a member says about itself.
const (
	maxClientTags = 100
	maxNameBytes  = 1024
)

// Limits of the task offsets that are kept, and likewise of the end offsets. They only help to find a task's state
// again, and a group may have any number of members.
const (
	// memberOffsets is what each member may have, whatever the others have.
	memberOffsets = 1000
	// groupOffsets is the total up to which members may have more, while the group's tasks are known.
	groupOffsets = 2 * maxTasks
)

// checkSizes refuses a request with too much in it, before anything is made of that.
func checkSizes(r *kmsg.StreamsGroupHeartbeatRequest) error {
	if n := max(len(r.TaskOffsets), len(r.TaskEndOffsets)); n > maxTasks {
		return invalid("The request has the offsets of %d tasks; %d are allowed.", n, maxTasks)
	}
	for _, list := range [...][]kmsg.TaskIDs{r.ActiveTasks, r.StandbyTasks, r.WarmupTasks} {
		n := 0
		for _, some := range list {
			n += max(1, len(some.Partitions))
		}
		if n > maxTasks {
			return invalid("The request lists %d tasks in one role; %d are allowed.", n, maxTasks)
		}
	}
	if len(r.ClientTags) > maxClientTags {
		return invalid("The member has %d client tags; %d are allowed.", len(r.ClientTags), maxClientTags)
	}
	type name struct {
		what string
		text *string
	}
	names := []name{{"instance id", r.InstanceID}, {"rack id", r.RackID}, {"process id", r.ProcessID}}
	if r.UserEndpoint != nil {
		names = append(names, name{"host of the endpoint", &r.UserEndpoint.Host})
	}
	for _, t := range r.ClientTags {
		names = append(names, name{"key of a client tag", &t.Key}, name{"value of a client tag", &t.Value})
	}
	for _, n := range names {
		if n.text != nil && len(*n.text) > maxNameBytes {
			return invalid("The %s has %d bytes; %d are allowed.", n.what, len(*n.text), maxNameBytes)
		}
	}
	return nil
}

// checkSize refuses a topology with too much in it.
func (t *topology) checkSize() error {
	var mentions, settings, textBytes int
	for _, s := range t.Subtopologies {
		mentions += len(s.Sources) + len(s.Changelogs) + len(s.RepartitionSinks) + len(s.RepartitionSources)
		for _, g := range s.Copartitions {
			mentions += max(1, len(g.Sources)+len(g.SourcePatterns)+len(g.RepartitionSources))
		}
		for _, topic := range slices.Concat(s.Changelogs, s.RepartitionSources) {
			settings += len(topic.Configs)
			for _, c := range topic.Configs {
				textBytes += len(c.Key) + len(c.Value)
			}
		}
	}
	switch {
	case len(t.Subtopologies) > maxSubtopologies:
		return invalidTopology("The topology has %d subtopologies; %d are allowed.", len(t.Subtopologies), maxSubtopologies)
	case mentions > maxTopics:
		return invalidTopology("The topology names topics %d times; %d are allowed.", mentions, maxTopics)
	case settings > maxTopicSettings:
		return invalidTopology("The internal topics have %d settings in all; %d are allowed.", settings, maxTopicSettings)
	case textBytes > maxTopicSettingsBytes:
		return invalidTopology("The settings of the internal topics have %d bytes in all; %d are allowed.", textBytes, maxTopicSettingsBytes)
	}
	return nil
}

// existingOf returns the offsets of those tasks that the plan has. A disk may have the state of others, which is
// of no use. The result is a new map, because a map keeps its memory when it shrinks.
//
// While the tasks cannot be counted, as when a source topic is missing, any partition of a subtopology may be one.
// Its offset is kept, because a member does not report it again until it changes.
func (p planned) existingOf(offsets map[task]int64) map[task]int64 {
	out := map[task]int64{}
	for t, offset := range offsets {
		_, known := p.topology.inputs[t.subtopology]
		if known && t.partition >= 0 && (len(p.tasks) == 0 || t.partition < p.tasks[t.subtopology]) {
			out[t] = offset
		}
	}
	return out
}

// keep returns those of the offsets that a member reports for which there is room. of picks the kind of offsets.
func (s *soft) keep(member string, reported map[task]int64, of func(*softMember) map[task]int64) map[task]int64 {
	offsets := s.planned.existingOf(reported)
	if len(offsets) <= memberOffsets {
		return offsets
	}
	room := 0
	if len(s.planned.tasks) > 0 {
		room = groupOffsets
	}
	for id, m := range s.members {
		if id != member {
			room -= len(of(m))
		}
	}
	// Low partitions first, since those exist if any do.
	tasks := slices.SortedFunc(maps.Keys(offsets), func(a, b task) int {
		return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.subtopology, b.subtopology))
	})
	kept := map[task]int64{}
	for _, t := range tasks[:min(len(tasks), max(room, memberOffsets))] {
		kept[t] = offsets[t]
	}
	return kept
}
