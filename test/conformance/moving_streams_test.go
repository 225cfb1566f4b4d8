package conformance

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// longStreamsSessions let a member of a streams group outlast the change of the server.
var longStreamsSessions = []string{"group.streams.max.session.timeout.ms=900000", "group.streams.session.timeout.ms=900000"}

// counter returns a member of the streams group counter, which has two tasks for each of the three partitions of orders.
func counter(id string) *streamsapp.Member {
	return &streamsapp.Member{Group: "counter", ID: id, Process: id, Topology: streamsapp.Counting("counter", "orders")}
}

// shareTasks sends heartbeats until each member has a task, and they have all between them. None may have to join again.
func shareTasks(t *testing.T, bootstrap string, members ...*streamsapp.Member) {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap)
	defer cl.Close()
	testkit.Await(t, "the tasks of the streams group", func(ctx context.Context) error {
		var all []string
		idle := false
		for _, m := range members {
			joined := m.Epoch > 0
			if err := m.Send(ctx, cl, m.Heartbeat()); joined && m.Epoch == 0 {
				t.Fatalf("the group has lost %s: %v", m.ID, err)
			} else if err != nil {
				return err
			}
			all, idle = append(all, streamsapp.Names(m.Active)...), idle || len(streamsapp.Names(m.Active)) == 0
		}
		if slices.Sort(all); idle || !slices.Equal(all, []string{"0_0", "0_1", "0_2", "1_0", "1_1", "1_2"}) {
			return fmt.Errorf("the members have %v", all)
		}
		return nil
	})
}

// wantStreamsGroup checks that a server describes the members as they know themselves.
func wantStreamsGroup(t *testing.T, bootstrap string, members ...*streamsapp.Member) {
	t.Helper()
	cl := testkit.ClientOf(t, bootstrap)
	defer cl.Close()
	var g kmsg.StreamsGroupDescribeResponseGroup
	testkit.Await(t, "the streams group", func(ctx context.Context) error {
		coordinator, err := members[0].Coordinator(ctx, cl)
		if err != nil {
			return err
		}
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"counter"}}).RequestWith(ctx, cl.Broker(int(coordinator)))
		if err != nil {
			return err
		}
		g = resp.Groups[0]
		return kerr.ErrorForCode(g.ErrorCode)
	})
	if len(g.Members) != len(members) || g.Topology == nil {
		t.Fatalf("the streams group is %+v", g)
	}
	sorted := func(tasks []kmsg.TaskIDs) []string { return slices.Sorted(slices.Values(streamsapp.Names(tasks))) }
	for _, m := range members {
		if !slices.ContainsFunc(g.Members, func(d kmsg.StreamsGroupDescribeResponseGroupMember) bool {
			return d.MemberID == m.ID && d.MemberEpoch == m.Epoch && slices.Equal(sorted(d.Assignment.ActiveTasks), sorted(m.Active))
		}) {
			t.Errorf("%+v is not among %+v", *m, g.Members)
		}
	}
}
