package diff

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// intendedFields are the lines in which a description may differ. Those of Kafka count only beside ours.
var intendedFields = []struct {
	why         string
	ours, kafka *regexp.Regexp
}{
	{"we explain errors that Kafka gives only a code", regexp.MustCompile(`\.ErrorMessage=a text$`), regexp.MustCompile(`\.ErrorMessage=(null|empty)$`)},
	{"a tag says that a transaction has ended its epoch (docs/formats/wire.md)", regexp.MustCompile(`^\.TransactionStates.*\.UnknownTags=10002$`), regexp.MustCompile(`\.UnknownTags=$`)},
}

// alwaysEmpty has the fields that no scene can fill, with the reasons.
var alwaysEmpty = map[string]string{
	"ListOffsets.Topics.Partitions.OldStyleOffsets":                    removedVersion,
	"DescribeConfigs.Resources.Configs.IsDefault":                      removedVersion,
	"DescribeQuorum.Topics.Partitions.Partition":                       "the metadata log is partition 0",
	"DescribeQuorum.Topics.Partitions.Observers":                       needsNodes,
	"Metadata.Topics.Partitions.OfflineReplicas":                       needsNodes,
	"DescribeTopicPartitions.Topics.Partitions.OfflineReplicas":        needsNodes,
	"DescribeTopicPartitions.Topics.Partitions.LeaderEpoch":            needsNodes,
	"DescribeShareGroupOffsets.Groups.Topics.Partitions.LeaderEpoch":   needsNodes,
	"DescribeCluster.Brokers.IsFenced":                                 needsNodes,
	"ListPartitionReassignments.Topics":                                needsNodes,
	"DescribeLogDirs.Dirs.Topics.Partitions.OffsetLag":                 needsDisks,
	"DescribeLogDirs.Dirs.Topics.Partitions.IsFuture":                  needsDisks,
	"DescribeLogDirs.Dirs.IsCordoned":                                  needsDisks,
	"DescribeAcls.Resources":                                           needsLogins,
	"DescribeDelegationToken.TokenDetails":                             needsLogins,
	"StreamsGroupDescribe.Groups.Topology.Epoch":                       notInKafka,
	"StreamsGroupDescribe.Groups.Members.TopologyEpoch":                notInKafka,
	"StreamsGroupDescribe.Groups.Members.Assignment.WarmupTasks":       notInKafka,
	"StreamsGroupDescribe.Groups.Members.TargetAssignment.WarmupTasks": notInKafka,
	"StreamsGroupDescribe.Groups.Members.IsClassic":                    notInKafka,
	"StreamsGroupDescribe.Groups.TopologyDescription":                  "it needs a Java plug-in",
}

const (
	removedVersion = "only a version has it that Kafka 4.0 has removed"
	needsNodes     = "it needs several nodes"
	needsDisks     = "it needs several data directories"
	needsLogins    = "it needs a secured cluster"
	notInKafka     = "Kafka 4.4 lacks the feature"
)

// compareDescriptions asks all describing APIs about a cluster, its transactions, and groups of each kind in each state.
func (b *both) compareDescriptions(t *testing.T) {
	seen := &coverage{filled: map[string]bool{}, reported: map[string]bool{}}
	scenes := []struct {
		name string
		play func(*scene)
	}{
		{"cluster", (*scene).cluster}, {"transactions", (*scene).transactions}, {"mixed group", (*scene).mixedGroup},
		{"share group", (*scene).shareGroup}, {"streams group", (*scene).streamsGroup},
	}
	played := 0
	for _, s := range scenes {
		t.Run(s.name, func(t *testing.T) {
			s.play(b.newScene(t, seen))
			played++
		})
	}
	if played == len(scenes) {
		seen.check(t)
	}
}

// fixed makes a request that is the same for both brokers.
func fixed[R any, P interface {
	*R
	kmsg.Request
}](req R) shareRequest {
	return func(*shareSide) kmsg.Request { return P(new(req)) }
}

func (c *scene) cluster() {
	c.name = "a topic with records and settings"
	c.act(produceJobs(3), setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.bytes", "1000000"),
		setConfig(kmsg.ConfigResourceTypeGroupConfig, "g", "consumer.session.timeout.ms", "50000"),
		setConfig(kmsg.ConfigResourceTypeClientMetrics, "m", "match", "client_id=nobody"),
		func(s *shareSide) kmsg.Request {
			return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
				Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(s.topic("ann"))}, {Type: "client-id"}},
				Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1e6}},
			}}}
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				{Name: s.topic("ann"), Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: make([]byte, 32)},
			}}
		})
	c.describe(
		fixed(kmsg.DescribeClusterRequest{EndpointType: 1, IncludeClusterAuthorizedOperations: true, IncludeFencedBrokers: true}),
		fixed(kmsg.DescribeLogDirsRequest{}), fixed(kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 30_000}),
		fixed(kmsg.ListConfigResourcesRequest{}), fixed(kmsg.DescribeDelegationTokenRequest{}),
		fixed(kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}),
		fixed(kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}}),
		describeConfigs(kmsg.ConfigResourceTypeTopic, "t"), describeConfigs(kmsg.ConfigResourceTypeTopic, "never"),
		describeConfigs(kmsg.ConfigResourceTypeBroker, "=1"), describeConfigs(kmsg.ConfigResourceTypeBroker, "="),
		describeConfigs(kmsg.ConfigResourceTypeGroupConfig, "g"), describeConfigs(kmsg.ConfigResourceTypeClientMetrics, "m"),
		describePartitions(2000, "t", "never"), describePartitions(1, "t"), describePartitions(2, "=__consumer_offsets"),
		listOffsets(-1), listOffsets(-2), listOffsets(-3), listOffsets(baseMs),
		func(s *shareSide) kmsg.Request {
			req := &kmsg.MetadataRequest{IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true}
			for _, name := range s.topics([]string{"t", "never", "=__consumer_offsets"}) {
				req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
			}
			return req
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{CoordinatorKey: s.topic("g"), CoordinatorKeys: []string{s.topic("g")}}
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.DescribeClientQuotasRequest{Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new(s.topic("ann"))}}}
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: s.topic("ann")}, {Name: s.topic("never")}}}
		},
	)
}

func setConfig(kind kmsg.ConfigResourceType, name, key, value string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kind, ResourceName: s.topic(name), Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}}}
	}
}

func describeConfigs(kind kmsg.ConfigResourceType, name string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.DescribeConfigsRequest{
			IncludeSynonyms: true, IncludeDocumentation: true, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: s.topic(name)}},
		}
	}
}

func describePartitions(limit int32, topics ...string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		req := &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: limit}
		for _, name := range s.topics(topics) {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
		}
		return req
	}
}

func listOffsets(timestamp int64) shareRequest {
	return func(s *shareSide) kmsg.Request {
		return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 30_000, Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: s.topic("t"), Partitions: []kmsg.ListOffsetsRequestTopicPartition{
				{Partition: 0, CurrentLeaderEpoch: -1, Timestamp: timestamp}, {Partition: 1, CurrentLeaderEpoch: -1, Timestamp: timestamp},
			},
		}}}
	}
}

// transactions has a producer of each transaction version commit and abort.
func (c *scene) transactions() {
	for _, version2 := range []bool{true, false} {
		producers := map[*shareSide]*transactional{}
		c.each(func(s *shareSide) { producers[s] = s.newTransactional(version2) })
		c.describeTransactions("a producer has started", "Empty")
		c.each(func(s *shareSide) { producers[s].send() })
		c.describeTransactions("a transaction is open", "Ongoing")
		c.each(func(s *shareSide) { producers[s].end(true) })
		c.describeTransactions("it is committed", "CompleteCommit")
		c.each(func(s *shareSide) { producers[s].send() })
		c.describeTransactions("the next one is open", "Ongoing")
		c.each(func(s *shareSide) { producers[s].end(false) })
		c.describeTransactions("it is aborted", "CompleteAbort")
	}
}

func (c *scene) describeTransactions(name, state string) {
	c.name = name
	describe := func(s *shareSide) kmsg.Request {
		return &kmsg.DescribeTransactionsRequest{TransactionalIDs: s.topics([]string{"txn", "never", "="})}
	}
	c.each(func(s *shareSide) { s.await(`.State="`+state+`"`, describe) })
	c.describe(describe, fetchOffsets("g", true), fetchOffsets("g", true, "t"),
		fixed(kmsg.ListTransactionsRequest{DurationFilterMillis: -1}),
		fixed(kmsg.ListTransactionsRequest{DurationFilterMillis: -1, StateFilters: []string{"Ongoing", "Dead", "ongoing"}}),
		fixed(kmsg.ListTransactionsRequest{DurationFilterMillis: 3_600_000}),
		fixed(kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: new(`.*\Q-txn`)}),
		fixed(kmsg.ListTransactionsRequest{DurationFilterMillis: -1, TransactionalIDPattern: new(`(`)}),
		but(listOffsets(-1), func(r *kmsg.ListOffsetsRequest, _ *shareSide) { r.IsolationLevel = 1 }),
		func(s *shareSide) kmsg.Request {
			return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.topic("t"), Partitions: []int32{0, 1, 2}}}}
		},
	)
}

// transactional is the producer with the id txn, on one side.
type transactional struct {
	*shareSide
	version2 bool
	id       string
	producer record.Producer
	sequence int32
}

func (s *shareSide) newTransactional(version2 bool) *transactional {
	started := s.inTransaction()
	s.pidNo[started.ProducerID] = 0
	return &transactional{s, version2, started.TransactionalID, record.Producer{ID: started.ProducerID, Epoch: started.ProducerEpoch}, 0}
}

// send adds two records of partition 1, and an offset of the group g, to the transaction.
func (p *transactional) send() {
	produce, commit := &kmsg.ProduceRequest{Version: 12}, &kmsg.TxnOffsetCommitRequest{Version: 5}
	if !p.version2 {
		produce.Version, commit.Version = 11, 4
		p.await(noError, fixed(kmsg.AddPartitionsToTxnRequest{
			Version: 3, TransactionalID: p.id, ProducerID: p.producer.ID, ProducerEpoch: p.producer.Epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: p.topic("t"), Partitions: []int32{1}}},
		}))
		p.must(&kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: p.id, ProducerID: p.producer.ID, ProducerEpoch: p.producer.Epoch, Group: p.topic("g")})
	}
	b := record.NewBuilder(record.BuilderOptions{
		LeaderEpoch: record.NoLeaderEpoch, HasProducer: true, Transactional: true, ProducerID: p.producer.ID, ProducerEpoch: p.producer.Epoch, BaseSequence: p.sequence,
	})
	b.Append(baseMs, nil, []byte("one"))
	b.Append(baseMs, nil, []byte("two"))
	batch, err := b.Build()
	if err != nil {
		p.t.Fatal(err)
	}
	p.sequence += 2
	produce.TransactionID, produce.Acks, produce.TimeoutMillis = &p.id, -1, 30_000
	produce.Topics = []kmsg.ProduceRequestTopic{{Topic: p.topic("t"), Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 1, Records: batch}}}}
	p.await(noError, fixed(*produce))
	commit.TransactionalID, commit.ProducerID, commit.ProducerEpoch, commit.Group, commit.Generation = p.id, p.producer.ID, p.producer.Epoch, p.topic("g"), -1
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: p.topic("t"), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 1, Offset: int64(p.producer.Epoch) + 1}}}}
	p.await(noError, fixed(*commit))
}

func (p *transactional) end(commit bool) {
	req := &kmsg.EndTxnRequest{Version: 4, TransactionalID: p.id, ProducerID: p.producer.ID, ProducerEpoch: p.producer.Epoch, Commit: commit}
	if !p.version2 {
		p.must(req)
		return
	}
	req.Version = 5
	p.producer.Epoch, p.sequence = p.must(req).(*kmsg.EndTxnResponse).ProducerEpoch, 0
}

// describeGroup asks about the group g as a group of every kind.
func (c *scene) describeGroup(name string) {
	c.Helper()
	c.name = name
	groups := func(s *shareSide) []string { return s.topics([]string{"g", "="}) }
	c.describe(
		func(s *shareSide) kmsg.Request {
			return &kmsg.DescribeGroupsRequest{Groups: groups(s), IncludeAuthorizedOperations: true}
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.ConsumerGroupDescribeRequest{Groups: groups(s), IncludeAuthorizedOperations: true}
		},
		func(s *shareSide) kmsg.Request {
			return &kmsg.StreamsGroupDescribeRequest{Groups: groups(s), IncludeAuthorizedOperations: true, IncludeTopologyDescription: true}
		},
		describeShares("g", "="), describeOffsets("t"), fetchOffsets("g", false), fetchOffsets("g", false, "t", "never"),
		fixed(kmsg.ListGroupsRequest{}), fixed(kmsg.ListGroupsRequest{StatesFilter: []string{"stable", " Empty"}, TypesFilter: []string{"Consumer", "classic"}}),
	)
}

// fetchOffsets asks for partitions 0 and 1 of some topics, or for all offsets.
func fetchOffsets(group string, stable bool, topics ...string) shareRequest {
	return func(s *shareSide) kmsg.Request {
		req := &kmsg.OffsetFetchRequest{Group: s.topic(group), RequireStable: stable, Groups: []kmsg.OffsetFetchRequestGroup{{Group: s.topic(group), MemberEpoch: -1}}}
		for _, name := range topics {
			req.Topics = append(req.Topics, kmsg.OffsetFetchRequestTopic{Topic: s.topic(name), Partitions: []int32{0, 1}})
			req.Groups[0].Topics = append(req.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: s.topic(name), TopicID: s.id(name), Partitions: []int32{0, 1}})
		}
		return req
	}
}

// mixedGroup takes a group from the classic protocol to that of KIP-848, and back. Each member has a topic of its own,
// so that the assignors have no choice.
func (c *scene) mixedGroup() {
	for _, name := range []string{"u", "v", "w", "x"} {
		c.createTopic(name, 2)
	}
	c.describeGroup("no group")
	c.act(but(commitOffset, func(r *kmsg.OffsetCommitRequest, _ *shareSide) {
		r.Topics[0].Partitions[0] = kmsg.OffsetCommitRequestTopicPartition{Partition: 1, Offset: 7, LeaderEpoch: 3, Metadata: new("note")}
	}))
	c.describeGroup("only offsets")
	first, second := classicMembers{}, classicMembers{}
	c.each(func(s *shareSide) {
		first[s] = &classicMember{shareSide: s, name: "first", topic: "t", instance: new("one"), rack: new("east")}
		second[s] = &classicMember{shareSide: s, name: "second", topic: "u"}
		first[s].join()
	})
	c.describeGroup("a classic member has joined")
	c.each(func(s *shareSide) { first[s].sync(first[s]) })
	c.describeGroup("a stable classic group")
	c.each(func(s *shareSide) { second[s].beginJoin() })
	c.describeGroup("a second member waits")
	c.each(func(s *shareSide) {
		first[s].join()
		first[s].sync(first[s], second[s])
		second[s].generation = first[s].generation
		second[s].sync()
	})
	c.describeGroup("two classic members")
	c.migrate()
	c.each(func(s *shareSide) {
		first[s].leave()
		second[s].leave()
	})
	c.describeGroup("the classic members have left")
}

type consumerBeat = *kmsg.ConsumerGroupHeartbeatRequest

// migrate lets two KIP-848 members join a classic group, and leave it again.
func (c *scene) migrate() {
	c.beat("third", func(r consumerBeat, s *shareSide) {
		r.InstanceID, r.RackID, r.SubscribedTopicNames = new("three"), new("west"), []string{s.topic("v")}
	})
	c.describeGroup("a mixed group")
	c.beat("third", func(r consumerBeat, s *shareSide) { r.SubscribedTopicNames = []string{s.topic("w")} })
	c.describeGroup("a member has to give up partitions")
	c.beat("third", func(r consumerBeat, _ *shareSide) { r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{} })
	c.describeGroup("it has given them up")
	c.beat("fourth", func(r consumerBeat, s *shareSide) { r.SubscribedTopicRegex = new(`\Q` + s.topic("x")) })
	c.each(func(s *shareSide) {
		s.await(".Partitions=2 entries", func(s *shareSide) kmsg.Request {
			return &kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: s.topic("g"), MemberID: "fourth", RebalanceTimeoutMillis: 60_000, SubscribedTopicRegex: new(`\Q` + s.topic("x")),
				Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}
		})
	})
	c.describeGroup("a member with a regular expression")
	c.beat("third", func(r consumerBeat, _ *shareSide) { r.InstanceID, r.MemberEpoch = new("three"), -2 })
	c.describeGroup("a static member is away")
	for _, member := range []string{"third", "fourth"} {
		c.beat(member, func(r consumerBeat, _ *shareSide) { r.MemberEpoch = -1 })
	}
	c.describeGroup("the group is classic again")
}

// beat sends a ConsumerGroupHeartbeat with the member's last epoch.
func (c *scene) beat(member string, change func(consumerBeat, *shareSide)) {
	c.each(func(s *shareSide) {
		req := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: s.topic("g"), MemberID: member, MemberEpoch: s.members[member], RebalanceTimeoutMillis: 60_000}
		if req.MemberEpoch == 0 {
			req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		change(req, s)
		s.members[member] = s.must(req).(*kmsg.ConsumerGroupHeartbeatResponse).MemberEpoch
	})
}

// classicMember is a member of the group g, on one side.
type classicMember struct {
	*shareSide
	name, topic    string
	instance, rack *string
	id             string
	generation     int32
}

type classicMembers map[*shareSide]*classicMember

func (m *classicMember) joinRequest() *kmsg.JoinGroupRequest {
	subscription := kmsg.ConsumerMemberMetadata{Version: 3, Topics: m.topics([]string{m.topic}), Generation: -1, Rack: m.rack}
	return &kmsg.JoinGroupRequest{
		Version: 9, Group: m.run + "g", MemberID: m.id, InstanceID: m.instance, SessionTimeoutMillis: 300_000, RebalanceTimeoutMillis: 300_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription.AppendTo(nil)}},
	}
}

func (m *classicMember) join() {
	resp := m.must(m.joinRequest()).(*kmsg.JoinGroupResponse)
	m.id, m.generation, m.own[resp.MemberID] = resp.MemberID, resp.Generation, m.name
}

// beginJoin gets the member's id, and leaves its JoinGroup waiting on a connection of its own.
func (m *classicMember) beginJoin() {
	m.id = m.do(m.joinRequest()).(*kmsg.JoinGroupResponse).MemberID
	m.own[m.id] = m.name
	parked := m.dial()
	if _, err := parked.C.Write(parked.Frame(m.joinRequest(), 1)); err != nil {
		m.t.Fatal(err)
	}
	m.await(".Members=2 entries", fixed(kmsg.DescribeGroupsRequest{Groups: []string{m.run + "g"}}))
}

// sync gives each of the members its topic.
func (m *classicMember) sync(members ...*classicMember) {
	req := &kmsg.SyncGroupRequest{Version: 4, Group: m.run + "g", MemberID: m.id, InstanceID: m.instance, Generation: m.generation}
	for _, to := range members {
		a := kmsg.ConsumerMemberAssignment{Version: 3, Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: m.run + to.topic, Partitions: []int32{0, 1}}}}
		req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: to.id, MemberAssignment: a.AppendTo(nil)})
	}
	m.must(req)
}

func (m *classicMember) leave() {
	m.must(&kmsg.LeaveGroupRequest{Version: 5, Group: m.run + "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}}})
}

func (c *scene) shareGroup() {
	c.act(produceJobs(3), alterOffset("t", 1, 0), alterOffset("t", 0, 1))
	c.each(func(s *shareSide) {
		s.await(".Partitions=2 entries", but(heartbeat("a", "t"), func(r *kmsg.ShareGroupHeartbeatRequest, _ *shareSide) { r.RackID = new("east") }))
	})
	c.describeGroup("a share group with a member")
	c.act(heartbeatWithEpoch("a", -1))
	c.describeGroup("an empty share group")
}

func (c *scene) streamsGroup() {
	c.createTopic("in", 2)
	threads := map[*shareSide][]*streamsapp.Member{}
	beat := func(s *shareSide, m *streamsapp.Member, req *kmsg.StreamsGroupHeartbeatRequest) {
		if req.MemberEpoch == 0 {
			req.RackID = new("east")
		}
		if err := m.Take(s.do(req).(*kmsg.StreamsGroupHeartbeatResponse)); err != nil {
			c.Fatal(s.name, err)
		}
	}
	c.each(func(s *shareSide) {
		for _, id := range []string{"a", "b"} {
			topology := streamsapp.Counting(s.topic("g"), s.topic("in"))
			topology.Subtopologies[1].StateChangelogTopics[0].ReplicationFactor = 1
			topology.Subtopologies[1].RepartitionSourceTopics[0].ReplicationFactor = 1
			topology.Subtopologies[1].RepartitionSourceTopics[0].Configs = []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "-1"}}
			threads[s] = append(threads[s], &streamsapp.Member{
				Group: s.topic("g"), ID: id, Process: "of " + id, Instance: new("static " + id), Topology: topology,
				Endpoint: &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: id, Port: 1}, Tags: []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: id}},
			})
		}
		first, second := threads[s][0], threads[s][1]
		beat(s, first, first.Heartbeat())
		(&application{side: s.side}).awaitTopics(c.T, "g-repartition", "g-changelog")
		for _, m := range []*streamsapp.Member{first, first, second, first, first, second, first, second} {
			req := m.Heartbeat()
			if m.Epoch > 0 && len(second.Active) > 0 {
				req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "1", Partition: 1, Offset: 3}}
				req.TaskEndOffsets = []kmsg.TaskOffset{{SubtopologyID: "1", Partition: 1, Offset: 5}}
			}
			beat(s, m, req)
		}
	})
	c.describeGroup("a streams group with two members")
}
