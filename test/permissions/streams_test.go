package permissions

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// streamed returns the name of a streams group.
func (s things) streamed() string { return s.group + "-streams" }

// stream sends a member's heartbeats until its tasks and statuses contain a text.
func (s *scene) stream(user string, m *streamsapp.Member, want string) {
	testkit.Await(s.T, want, func(context.Context) error {
		err := m.Take(s.ask(user, forClients, m.Heartbeat()).(*kmsg.StreamsGroupHeartbeatResponse))
		if got := fmt.Sprint(streamsapp.Names(m.Active), m.Status); err == nil && !strings.Contains(got, want) {
			return fmt.Errorf("the member has %s", got)
		}
		return err
	})
}

// joinStreams gives the streams group of it a member, which reads the topic.
func (s *scene) joinStreams(it things) {
	s.stream(testkit.Superuser, &streamsapp.Member{Group: it.streamed(), ID: "member", Topology: streamsapp.Reading(it.topic)}, "0_0")
}

func streamsRequests() []request {
	read := onG(acl.Read)
	return []request{
		{needs: needs(read, onT(acl.Describe)), build: one(func(it things) kmsg.Request {
			m := streamsapp.Member{Group: it.modern(), ID: "stranger", Topology: streamsapp.Reading(it.topic)} // not a streams group
			return m.Heartbeat()
		})},
		{needs: needs(onG(acl.Describe), onT(acl.Describe)), entries: true, build: func(_ int16, all ...things) kmsg.Request {
			return &kmsg.StreamsGroupDescribeRequest{Groups: each(all, things.streamed), IncludeAuthorizedOperations: true}
		}},
		{needs: needs(read), build: one(func(it things) kmsg.Request {
			return &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: it.streamed(), MemberID: "member"}
		})},
	}
}

// checkInternalTopics: the broker creates them with the rights of the member, and none while it lacks one.
func (s *scene) checkInternalTopics(t *testing.T) {
	const user = "streamer"
	s.Grant(entry(user, acl.Allow, acl.Read, acl.Group, "app"), entry(user, acl.Allow, acl.Describe, acl.Topic, "app-*"),
		entry(user, acl.Allow, acl.Create, acl.Topic, "app-repartition"))
	s.CreateTopic("app-input", 1)
	m := &streamsapp.Member{Group: "app", ID: "member", Topology: streamsapp.Counting("app", "app-input")}
	s.stream(user, m, "Unauthorized to CREATE on topics app-changelog.")
	if topics, err := kadm.NewClient(s.Root()).ListTopics(t.Context(), "app-changelog", "app-repartition"); err != nil || topics.Has("app-changelog") || topics.Has("app-repartition") {
		t.Errorf("without the permission: %v, %v", topics, err)
	}
	s.Grant(entry(user, acl.Allow, acl.Create, acl.Topic, "app-changelog"))
	s.stream(user, m, "1_0")
}
