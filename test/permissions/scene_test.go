package permissions

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// The listeners of a scene. On all of them a certificate tells who the client is.
const (
	forClients     = "SSL"
	forBrokers     = rig.InternalListener
	forControllers = rig.ControllerListener
)

var listeners = []string{forClients, forBrokers, forControllers}

// things are a topic, a group and a transactional id that a request names.
type things struct {
	topic, group, txn string
	id                types.UUID
}

// modern returns the name of a KIP-848 group.
func (s things) modern() string { return s.group + "-modern" }

// scene is a node that enforces ACLs.
type scene struct {
	*testkit.Cluster
	// ours have the prefixes that rights are given for, and theirs do not. Both exist, unlike the others.
	ours, theirs, oursMissing, theirsMissing things
	// doomed is a topic of ours that is created again whenever a request has deleted it.
	doomed things
	conns  map[[2]string]*testkit.RawConn
}

func start(t *testing.T, system rig.System, node rig.NodeSpec) *scene {
	t.Helper()
	c := testkit.Start(t, rig.Spec{
		System: system, Nodes: []rig.NodeSpec{node}, Registry: true, Security: &rig.Security{Mechanisms: []string{rig.Plain}},
		Listeners: []rig.Listener{{Protocol: rig.SSL, ClientCert: true}},
		Settings: []string{
			"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "delegation.token.secret.key=of-this-test",
			"group.consumer.max.session.timeout.ms=3600000", "group.consumer.session.timeout.ms=3600000", "client.telemetry.enable=true",
			"group.share.max.session.timeout.ms=3600000", "group.share.session.timeout.ms=3600000", "share.coordinator.state.topic.num.partitions=1",
			"group.streams.max.session.timeout.ms=3600000", "group.streams.session.timeout.ms=3600000", "group.streams.initial.rebalance.delay.ms=0",
		},
	})
	return &scene{Cluster: c, conns: map[[2]string]*testkit.RawConn{}}
}

// furnish creates the things that requests name.
func (s *scene) furnish() *scene {
	named := func(prefix, name string) things {
		return things{topic: prefix + "t-" + name, group: prefix + "g-" + name, txn: prefix + "x-" + name, id: types.UUID{0: 7, 15: 7}}
	}
	s.ours, s.theirs, s.doomed = named("", "here"), named("secret-", "here"), named("", "doomed")
	s.oursMissing, s.theirsMissing = named("", "gone"), named("secret-", "gone")
	for _, it := range []*things{&s.ours, &s.theirs} {
		it.id = types.UUID(s.CreateTopic(it.topic, 2))
		producer := s.Client(testkit.Superuser, kgo.TransactionalID(it.txn), kgo.TransactionTimeout(15*time.Minute), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if err := producer.BeginTransaction(); err != nil {
			s.T.Fatal(err)
		}
		if err := producer.ProduceSync(s.T.Context(), &kgo.Record{Topic: it.topic, Partition: 1}).FirstErr(); err != nil {
			s.T.Fatal(err)
		}
		testkit.Await(s.T, "a commit", func(ctx context.Context) error {
			resp, err := commit(0, *it).(*kmsg.OffsetCommitRequest).RequestWith(ctx, s.Root())
			if err != nil {
				return err
			}
			return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
		})
		m := s.member(testkit.Superuser, it.modern())
		m.SubscribedTopicNames = []string{it.topic}
		m.await(it.id)
		s.joinShared(*it)
		s.joinStreams(*it)
	}
	s.ask(testkit.Superuser, forClients, &kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("u-here")})
	s.restore()
	return s
}

// restore creates the doomed topic.
func (s *scene) restore() {
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: s.doomed.topic, NumPartitions: 1, ReplicationFactor: 1}}}
	made := s.ask(testkit.Superuser, forClients, req).(*kmsg.CreateTopicsResponse).Topics[0]
	if made.ErrorCode != 0 {
		s.T.Fatalf("%s cannot be created again: %v", made.Topic, kerr.ErrorForCode(made.ErrorCode))
	}
	s.doomed.id = made.TopicID
}

// ask sends a request on the connection that a user has to a listener.
func (s *scene) ask(user, listener string, req kmsg.Request) kmsg.Response {
	key := [2]string{user, listener}
	if s.conns[key] == nil {
		s.conns[key] = testkit.DialAs(s.T, s.Rig.Nodes[0].Addr(listener), s.LoginAt(listener, user))
	}
	return testkit.Do(s.conns[key], req, req.ResponseKind())
}

// revoke deletes an ACL, and returns when the broker no longer has it.
func (s *scene) revoke(e kmsg.CreateACLsRequestCreation) {
	s.T.Helper()
	f := kmsg.DeleteACLsRequestFilter{
		ResourceType: e.ResourceType, ResourceName: &e.ResourceName, ResourcePatternType: e.ResourcePatternType,
		Principal: &e.Principal, Host: &e.Host, Operation: e.Operation, PermissionType: e.PermissionType,
	}
	resp := s.ask(testkit.Superuser, forClients, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{f}}).(*kmsg.DeleteACLsResponse)
	if len(resp.Results[0].MatchingACLs) != 1 {
		s.T.Fatalf("deleting %+v: %+v", e, resp)
	}
	testkit.Until(s.T, "the end of an ACL", func() bool {
		left := s.ask(testkit.Superuser, forClients, &kmsg.DescribeACLsRequest{
			Version: 3, ResourceType: f.ResourceType, ResourceName: f.ResourceName, ResourcePatternType: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, PermissionType: f.PermissionType,
		})
		if n := len(left.(*kmsg.DescribeACLsResponse).Resources); n > 0 && s.Rig.Nodes[0].System == rig.Tidemark {
			s.T.Fatalf("DeleteAcls was answered while %+v was still in force", e)
		} else if n > 0 {
			return false
		}
		return true
	})
}

// member is a member of a KIP-848 group. The request is its next heartbeat.
type member struct {
	*kmsg.ConsumerGroupHeartbeatRequest
	s    *scene
	user string
	// beside is called before each heartbeat.
	beside func()
}

func (s *scene) member(user, group string) member {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, group, "member-of-"+user, 600_000
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return member{req, s, user, func() {}}
}

// await sends heartbeats until the member has these topics and no others. It returns all that it had meanwhile.
func (m member) await(want ...types.UUID) (had map[types.UUID]bool) {
	had = map[types.UUID]bool{}
	testkit.Await(m.s.T, "an assignment", func(context.Context) error {
		m.beside()
		resp := m.s.ask(m.user, forClients, m.ConsumerGroupHeartbeatRequest).(*kmsg.ConsumerGroupHeartbeatResponse)
		if resp.ErrorCode != 0 {
			return kerr.ErrorForCode(resp.ErrorCode)
		}
		if m.MemberEpoch = resp.MemberEpoch; resp.Assignment != nil {
			m.Topics = m.Topics[:0]
			for _, t := range resp.Assignment.Topics {
				m.Topics, had[t.TopicID] = append(m.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions}), true
			}
		}
		if len(m.Topics) != len(want) || slices.ContainsFunc(m.Topics, func(t kmsg.ConsumerGroupHeartbeatRequestTopic) bool { return !slices.Contains(want, t.TopicID) }) {
			return fmt.Errorf("the member has %+v", m.Topics)
		}
		return nil
	})
	return had
}
