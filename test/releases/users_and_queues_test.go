package releases

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// From 0.3.0 on, a release stores a second data directory: with users, ACLs, a half-finished queue and a
// streams group.

func (r release) hasUsersAndQueues() bool { return slices.Index(releases, r) >= 2 }

func (r release) usersAndQueues() string { return r.version + "-users-and-queues" }

var withAuthorizer = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
	"group.streams.initial.rebalance.delay.ms=0", "group.streams.max.session.timeout.ms=3600000", "group.streams.session.timeout.ms=3600000",
	"offsets.topic.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
}

var withLogins = []string{
	"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
}

const annsPassword = "only for this fixture"

// answers has what the first worker says about each record of the topic "jobs". It still holds the others.
var answers = map[int64]kgo.AckStatus{0: kgo.AckAccept, 1: kgo.AckAccept, 2: kgo.AckReject, 3: kgo.AckRelease, 5: kgo.AckAccept}

const jobs = 8

func (r release) storeUsersAndQueues(t *testing.T) {
	s := openSite(t, r.binary(t), t.TempDir(), withAuthorizer...)
	must(t, os.WriteFile(filepath.Join(s.dir, "password"), []byte(annsPassword), 0o600))
	for _, line := range []string{
		"topic create jobs", "topic create jobs-secret", "topic create clicks -p 2", "user add ann --password-file password",
		"acl allow ann --produce jobs --prefix --yes", "acl deny ann --produce jobs-secret --yes",
		"config set --group workers share.auto.offset.reset=earliest",
	} {
		s.run(0, line)
	}
	s.storeStreamsGroup()
	for n := range jobs {
		s.send("jobs", "", fmt.Append(nil, n))
	}
	worker, ctx := s.worker(), patient(t)
	records := worker.PollFetches(ctx).Records()
	same(t, "the number of jobs in one fetch", jobs, len(records))
	for _, r := range records {
		if answer, ok := answers[r.Offset]; ok {
			r.Ack(answer)
		}
	}
	must(t, worker.FlushAcks(ctx))
	s.pack(r.usersAndQueues())
}

func (s *site) worker() *kgo.Client {
	return newClient(s.t, s.server.Bootstrap(), kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
}

func (s *site) storeStreamsGroup() {
	thread := &streamsapp.Member{Group: "count", ID: "thread", Process: "process", Topology: streamsapp.Counting("count", "clicks")}
	testkit.Await(s.t, "the thread to have all tasks", func(ctx context.Context) error {
		err := thread.Send(ctx, s.cl, thread.Heartbeat())
		if tasks := streamsapp.Names(thread.Active); len(tasks) < 4 {
			return errors.Join(err, fmt.Errorf("it has %v", tasks))
		}
		return err
	})
	topics, err := s.admin.ListTopics(patient(s.t), "clicks")
	must(s.t, err)
	commit := &kmsg.OffsetCommitRequest{Group: "count", MemberID: thread.ID, Generation: thread.Epoch, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: "clicks", TopicID: topics["clicks"].ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: 1, Offset: 7, LeaderEpoch: -1}},
	}}}
	resp, err := commit.RequestWith(patient(s.t), s.cl)
	must(s.t, err)
	must(s.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func TestStoredUsersAndQueuesOpenWhole(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		if !r.hasUsersAndQueues() {
			continue
		}
		t.Run(r.version, func(t *testing.T) {
			dir := unpack(t, r.usersAndQueues())
			s := openSite(t, testkit.Binary(t), dir, withAuthorizer...)
			s.checkQueue()
			s.checkStreamsGroup()
			s.server.Stop()
			openSite(t, testkit.Binary(t), dir, slices.Concat(withAuthorizer, withLogins)...).checkUser()
		})
	}
}

// checkQueue expects what was released or held, and nothing that was finished.
func (s *site) checkQueue() {
	s.send("jobs", "", []byte("today"))
	want := []string{"3", "4", "6", "7", "today"}
	worker, ctx := s.worker(), patient(s.t)
	defer worker.Close()
	var got []string
	for len(got) < len(want) {
		got = append(got, values(worker.PollFetches(ctx).Records())...)
		must(s.t, ctx.Err())
	}
	slices.Sort(got)
	same(s.t, "the jobs that are left", want, got)
}

func (s *site) checkStreamsGroup() {
	var group kmsg.StreamsGroupDescribeResponseGroup
	var commits kadm.OffsetResponses
	testkit.Await(s.t, "the streams group", func(ctx context.Context) error {
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"count"}}).RequestWith(ctx, s.cl)
		if err != nil {
			return err
		}
		group = resp.Groups[0]
		commits, err = s.admin.FetchOffsets(ctx, "count")
		return errors.Join(err, kerr.ErrorForCode(group.ErrorCode), commits.Error())
	})
	if len(group.Members) != 1 || group.Topology == nil {
		s.t.Fatalf("%+v", group)
	}
	same(s.t, "the subtopologies", 2, len(group.Topology.Subtopologies))
	same(s.t, "the subtopologies of which the member has tasks", 2, len(group.Members[0].Assignment.ActiveTasks))
	same(s.t, "the commit", 7, commits["clicks"][1].At)
}

// checkUser shows the password, the ALLOW with its prefix, and the DENY.
func (s *site) checkUser() {
	ann := newClient(s.t, s.server.Bootstrap(), kgo.SASL(scram.Auth{User: "ann", Pass: annsPassword}.AsSha512Mechanism()))
	denied := kerr.TopicAuthorizationFailed
	for topic, want := range map[string]error{"jobs": nil, "jobs-secret": denied, "clicks": denied} {
		if err := ann.ProduceSync(patient(s.t), &kgo.Record{Topic: topic}).FirstErr(); !errors.Is(err, want) {
			s.t.Errorf("ann writes to %s: %v, want %v", topic, err, want)
		}
	}
}
