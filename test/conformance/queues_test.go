package conformance

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// queueJobs is how many records a new queue has.
const queueJobs = 6

// sharedTopic is a topic of one partition with the numbers from 0 on, and the share group of the same name.
type sharedTopic struct {
	*testing.T
	peer
	cl    *kgo.Client
	topic string
}

// TestShareClients lets Kafka's share tools and librdkafka work off queues. Both systems must meet the same
// expectations.
func TestShareClients(t *testing.T) {
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := testkit.Start(t, rig.Spec{System: system, Settings: []string{
			"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=2",
			"group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "group.share.record.lock.duration.ms=60000",
		}})
		for i, sub := range []struct {
			name   string
			inGate bool // each of the others starts JVMs
			run    func(sharedTopic)
		}{
			{"confluent-kafka", true, sharedTopic.confluentKafka},
			{"console-share-consumer", true, sharedTopic.console},
			{"console-share-consumer releases and rejects", false, sharedTopic.consoleRefuses},
			{"share-groups", false, sharedTopic.administer},
			{"share-consumer-perf-test", false, sharedTopic.perfTest},
			{"verifiable-share-consumer", false, sharedTopic.verifiable},
			{"QueueTrap11_DeliveryGoesOnWhileToolsRun", true, sharedTopic.holdWhileToolsRun},
		} {
			t.Run(sub.name, func(t *testing.T) {
				if !sub.inGate {
					testkit.NeedSoak(t)
				}
				q := sharedTopic{t, peer{name: system.String(), bootstrap: c.Bootstrap()}, testkit.ClientOf(t, c.Bootstrap()), fmt.Sprint("jobs", i)}
				q.begin()
				sub.run(q)
			})
		}
	})
}

func (q sharedTopic) begin() {
	testkit.CreateTopic(q, q.cl, q.topic, 1)
	tidemark(q.T, "0\n1\n2\n3\n4\n5\n", "produce", q.topic, "-b", q.bootstrap)
	testkit.Await(q, "the queue", func(ctx context.Context) error {
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: q.topic, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
			Topic: q.topic, Partitions: make([]kmsg.AlterShareGroupOffsetsRequestTopicPartition, 1),
		}}}).RequestWith(ctx, q.cl)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// awaitLag waits until so many records are unfinished.
func (q sharedTopic) awaitLag(want int64) {
	q.Helper()
	testkit.Await(q, fmt.Sprint("a lag of ", want), func(ctx context.Context) error {
		resp, err := (&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: q.topic}}}).RequestWith(ctx, q.cl)
		if err != nil || len(resp.Groups[0].Topics) != 1 || resp.Groups[0].Topics[0].Partitions[0].Lag != want {
			return fmt.Errorf("%+v, %v", resp, err)
		}
		return nil
	})
}

// wantTool runs one of Kafka's tools. In want and args, $Q is the name of the topic and the group.
func (q sharedTopic) wantTool(want, name, args string) {
	q.Helper()
	testkit.NeedJava(q)
	named := strings.NewReplacer("$Q", q.topic).Replace
	if out := tool(q.T, "", q.peer, name, strings.Fields(named(args))...); !regexp.MustCompile(named(want)).MatchString(out) {
		q.Fatalf("%s %s does not print %s:\n%s", name, args, want, out)
	}
}

func (q sharedTopic) confluentKafka() {
	python, ok := testkit.Python(q)
	if !ok {
		return // the kit has said what is missing
	}
	got := strings.Fields(command(q.T, "", python, filepath.Join(clientsDir(), "share.py"), q.bootstrap, q.topic, fmt.Sprint(queueJobs)))
	if slices.Sort(got); strings.Join(got, " ") != "0/1 1/1 1/2 2/1 3/1 4/1 4/2 5/1" {
		q.Errorf("the deliveries are %v", got)
	}
	q.awaitLag(0)
}

const consumeAll = "--group $Q --topic $Q --max-messages 6"

func (q sharedTopic) console() {
	q.wantTool(`(?s)0\n1\n2\n3\n4\n5\n.*total of 6`, "console-share-consumer", consumeAll)
	q.wantTool(`$Q +$Q +0 +[06] +0`, "share-groups", "--group $Q --describe") // Kafka moves the start with its next write
}

func (q sharedTopic) consoleRefuses() {
	const counted = consumeAll + " --formatter-property print.delivery=true"
	q.wantTool(`Delivery:1\s+5\n`, "console-share-consumer", counted+" --release")
	q.awaitLag(queueJobs)
	q.wantTool(`Delivery:[23]\s+5\n`, "console-share-consumer", counted+" --reject") // the first may have fetched again while it closed
	q.awaitLag(0)
}

func (q sharedTopic) administer() {
	for _, step := range [][2]string{
		{`$Q +$Q +0 +4`, "--reset-offsets --topic $Q --to-offset 4 --execute"},
		{`$Q +$Q +0 +6`, "--reset-offsets --topic $Q --to-latest --dry-run"},
		{`$Q +$Q +0 +4 +2`, "--describe --offsets"},
		{`$Q +$Q +0 +0`, "--reset-offsets --all-topics --to-earliest --execute"},
		{`Empty +0`, "--describe --state"},
		{`$Q +Successful`, "--delete-offsets --topic $Q"},
		{`was successful`, "--delete"},
	} {
		q.wantTool(step[0], "share-groups", "--group $Q "+step[1])
	}
}

func (q sharedTopic) perfTest() {
	const more = 20_000
	tidemark(q.T, strings.Repeat(strings.Repeat("x", 100)+"\n", more), "produce", q.topic, "-b", q.bootstrap)
	q.wantTool(fmt.Sprintf(`, %d, \d+\n`, queueJobs+more), "org.apache.kafka.tools.ShareConsumerPerformance",
		fmt.Sprint("--group $Q --topic $Q --threads 3 --timeout 120000 --num-records ", queueJobs+more))
	q.awaitLag(0)
}

func (q sharedTopic) verifiable() {
	q.wantTool(`(?s)"name":"offsets_acknowledged","count":6,[^\n]*"success":true.*shutdown_complete`, "org.apache.kafka.tools.VerifiableShareConsumer",
		"--group-id $Q --topic $Q --max-messages 6 --acknowledgement-mode sync")
	q.awaitLag(0)
}

// holdWhileToolsRun would lose its locks if a tool read the stored state as a new leader does, and so fenced the
// real one.
func (q sharedTopic) holdWhileToolsRun() {
	worker, err := kgo.NewClient(kgo.SeedBrokers(q.bootstrap), kgo.ShareGroup(q.topic), kgo.ConsumeTopics(q.topic), kgo.ClientID("holder"),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if err := results.Error(); err != nil {
				q.Errorf("an acknowledgement has failed: %v", err)
			}
		}))
	noError(q.T, err)
	defer worker.Close()
	ctx, cancel := context.WithTimeout(q.Context(), testkit.Patience)
	defer cancel()
	ours := func(args ...string) func() {
		return func() { // the exit code is a verdict
			if out, _ := exec.CommandContext(ctx, testkit.Binary(q), append(args, "-b", q.bootstrap)...).CombinedOutput(); !strings.Contains(string(out), q.topic) {
				q.Fatalf("%v does not name the queue:\n%s", args, out)
			}
		}
	}
	tools := []func(){ours("queue", "describe", q.topic), ours("lines", q.topic), ours("why", q.topic)}
	if testkit.Soak() {
		for _, step := range [][2]string{{`$Q +$Q +0 `, "--group $Q --describe"}, {`holder +1 +$Q:0`, "--group $Q --describe --members"}, {`$Q +Stable`, "--list --state"}} {
			tools = append(tools, func() { q.wantTool(step[0], "share-groups", step[1]) })
		}
	}
	for _, run := range tools {
		fetches := worker.PollFetches(ctx)
		noError(q.T, fetches.Err())
		run()
		for r := range fetches.RecordsAll() {
			if r.Ack(kgo.AckAccept); r.DeliveryCount() != 1 {
				q.Errorf("offset %d is in delivery %d", r.Offset, r.DeliveryCount())
			}
		}
		noError(q.T, worker.FlushAcks(ctx))
		q.awaitLag(0)
		tidemark(q.T, "next\n", "produce", q.topic, "-b", q.bootstrap)
	}
}
