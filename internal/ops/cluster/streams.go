package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/groupreport"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// describeStreams describes streams groups as consumer groups: a member has the input partitions of its active tasks.
func (r *Reader) describeStreams(ctx context.Context, coordinator int32, names []string) (map[string]answer[Description], error) {
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = names
	req.UnknownTags.Set(groupreport.StreamsStatusTag, nil)
	resp, err := r.Ask(ctx, coordinator, req)
	if err != nil {
		return nil, err
	}
	found := map[string]answer[Description]{}
	for _, g := range resp.(*kmsg.StreamsGroupDescribeResponse).Groups {
		d, err := Description{}, kerr.ErrorForCode(g.ErrorCode)
		if err == nil {
			d, err = r.streamsGroup(ctx, &g)
		}
		found[g.Group] = answer[Description]{d, err}
	}
	return found, nil
}

func (r *Reader) streamsGroup(ctx context.Context, g *kmsg.StreamsGroupDescribeResponseGroup) (Description, error) {
	d := Description{Type: Streams, State: g.State, ProtocolType: Streams, Epoch: &g.Epoch, AssignmentEpoch: &g.AssignmentEpoch, Obstacle: obstacleOf(g)}
	if g.AssignorName != nil {
		d.Assignor = *g.AssignorName
	}
	in, err := r.inputsOf(ctx, g)
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{
			ID: m.MemberID, Instance: m.InstanceID, ClientID: m.ClientID, Host: m.ClientHost, Rack: m.RackID, Protocol: Streams, Epoch: &m.MemberEpoch,
			Subscribed: in.all, Assigned: in.shares(m.Assignment.ActiveTasks), Target: in.shares(m.TargetAssignment.ActiveTasks),
		})
	}
	return d, err
}

// obstacleOf returns why a group with members does not run, or "". Only Tidemark tells the reason.
func obstacleOf(g *kmsg.StreamsGroupDescribeResponseGroup) (text string) {
	if g.State == "NotReady" {
		text = "Topics of its topology are missing or have the wrong number of partitions. The application's log says which."
	}
	// A group that is not ready does not run, with or without a reason.
	if status, _ := apis.FindTag(&g.UnknownTags, groupreport.StreamsStatusTag); len(status) > 0 {
		text = strings.ReplaceAll(string(status), "\n", " ")
	}
	return text
}

// inputs are the topics that a topology reads.
type inputs struct {
	all        []string
	of         map[string][]string // by subtopology
	partitions map[string]int      // by topic; missing if it is not known
}

func (r *Reader) inputsOf(ctx context.Context, g *kmsg.StreamsGroupDescribeResponseGroup) (in inputs, err error) {
	if g.Topology == nil || len(g.Members) == 0 {
		return in, nil
	}
	in.of, in.partitions = map[string][]string{}, map[string]int{}
	var together []string
	for _, s := range g.Topology.Subtopologies {
		topics := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
		if in.of[s.SubtopologyID], in.all = topics, append(in.all, topics...); len(topics) > 1 {
			together = append(together, topics...)
		}
	}
	if len(together) == 0 {
		return in, nil
	}
	// A subtopology has the tasks that its largest input needs. The others lack partitions for some.
	l, err := r.layout(ctx, slices.Compact(slices.Sorted(slices.Values(together))))
	for _, t := range l.Topics {
		if t.Err == nil {
			in.partitions[t.Name] = len(t.Partitions)
		}
	}
	return in, err
}

func (in inputs) shares(tasks []kmsg.TaskIDs) (out []Share) {
	for _, some := range tasks {
		for _, topic := range in.of[some.SubtopologyID] {
			n, known := in.partitions[topic]
			if partitions := slices.DeleteFunc(slices.Clone(some.Partitions), func(p int32) bool { return known && int(p) >= n }); len(partitions) > 0 {
				out = append(out, Share{Topic: topic, Partitions: partitions})
			}
		}
	}
	return out
}
