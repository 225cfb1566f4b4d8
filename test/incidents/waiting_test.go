package incidents

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
)

// TestLinesSaysNoMoreThanItKnowsOfWhatWaits has incidents that share a cluster.
func TestLinesSaysNoMoreThanItKnowsOfWhatWaits(t *testing.T) {
	onOne(t, func(s *site) {
		play := func(name string, incident func(*site)) {
			s.t.Run(name, func(t *testing.T) {
				part := *s
				part.t = t
				incident(&part)
			})
		}
		play("no timestamp", aRecordWithoutATimestampHasNoAge)
		play("set aside", whatWasSetAsideStaysInEveryView)
		play("no owner", aNewPartitionHasNoOwner)
		if s.kafka == nil { // only Tidemark tells who fetches
			play("no fetch", aMemberThatNeverAsksIsStalled)
		}
	})
}

func aRecordWithoutATimestampHasNoAge(s *site) {
	topic, waits, finished := s.topic("undated", 1), s.name("waits"), s.name("finished")
	s.send(topic, ids("a", 10), func(r *kgo.Record) { r.Timestamp = time.UnixMilli(-1) })
	s.consume(waits, topic, 4)
	s.consume(finished, topic, 10)
	metrics := s.serve("exporter").shows("/metrics", fmt.Sprintf(`^tidemark_line_uncommitted_records\{group=%q.* 6$`, waits))
	if s.kafka != nil {
		metrics.lacks(`^tidemark_line_(unread|uncommitted)_age_seconds`)
		s.both("lines %s --once --stalled-after 1ms", waits).wants(3, "it has no timestamp").lacks("days")
		s.tm("why %s -v --stalled-after 1ms", waits).wants(3, `lag starts at offset 4, no timestamp$`).lacks("1969|days")
	} else { // from its first sample on, the coordinator knows how long the records have waited at least
		s.until("DESERTED", "why %s -v --stalled-after 1ms", waits).wants(0, `lag starts at offset 4, no timestamp$`).lacks("1969|days")
		s.both("lines %s --once --stalled-after 1ms", waits).wants(2, "No consumers").lacks("days")
	}
	s.tm("lines %s --once --stalled-after 1ms", finished).wants(0)
}

func whatWasSetAsideStaysInEveryView(s *site) {
	topic, lost, refused := s.topic("aside", 1), s.name("lost"), s.name("refused")
	s.send(topic, ids("a", 10))
	report := func(group string, b beacon.Beacon) {
		b.AtMs, b.Position, b.Effect, b.OldestOffset = time.Now().UnixMilli(), 10, 10, -1
		offsets := kadm.Offsets{}
		offsets.Add(kadm.Offset{Topic: topic, At: 10, LeaderEpoch: -1, Metadata: beacon.Encode(b, beacon.DefaultLimit)})
		s.await("a commit of "+group, func() bool { return s.adm.CommitAllOffsets(s.t.Context(), group, offsets) == nil })
	}
	report(refused, beacon.Beacon{SetAside: beacon.Tally{Count: 7, LastMs: time.Now().UnixMilli()}})
	s.tm("lines --once --topic %s", topic).wants(0, refused+": 7 records quarantined").lacks("all records done")
	s.tm("lines %s --once --format json", refused).wants(0, `"set_aside": ?7`, `"word": ?"QUARANTINED"`)
	s.tm("why %s -v", refused).wants(0, "QUARANTINED 7", "tidemark dlq list")
	report(lost, beacon.Beacon{Expired: beacon.Tally{Count: 6, LastMs: time.Now().UnixMilli()}})
	s.tm("lines --once --topic %s", topic).wants(2, lost+" +Lost records", "up to 6 records deleted before the commit")
	s.tm("why %s -v", lost).wants(0, "EXPIRED 6", "skipped 6 offsets")
	s.serve("console").shows("/", "7 records quarantined", "6 records deleted before the commit")
	s.serve("exporter").shows("/metrics", fmt.Sprintf(`^tidemark_line_set_aside_records\{group=%q.* 7$`, refused),
		fmt.Sprintf(`^tidemark_line_expired_records\{group=%q.* 6$`, lost), `verdict="QUARANTINED"\} 1`)
}

// unhurried lets records wait for a group whose offsets a test has set, however long the test takes.
const unhurried = "--stalled-after 24h --behind-after 0"

// soon makes a command call a partition stalled at once, and read it twice within a second.
const soon = "--stalled-after 1ms --behind-after 300ms"

func aNewPartitionHasNoOwner(s *site) {
	topic, group := s.topic("growing", 1), s.name("unaware")
	s.send(topic, ids("a", 5))
	// The assignment has only the first partition, however soon the member hears of the second.
	s.member(group, topic, 10, kgo.Balancers(firstPartitionOnly{kgo.RangeBalancer()}))
	s.until(group+" +(OK|Idle) +1 +0 ", "lines %s --once %s", group, soon)
	grown, err := s.adm.CreatePartitions(s.t.Context(), 1, topic)
	s.must(err)
	s.must(grown.Error())
	s.awaitLeaders(topic, 2)
	s.sendWith(s.client(kgo.RecordPartitioner(kgo.ManualPartitioner())), topic, ids("b", 5), func(r *kgo.Record) { r.Partition = 1 })
	s.until("(?s)No member owns the partition.*STALLED", "why %s %s/1 %s", group, topic, soon).wants(0).lacks("thread dump")
	s.until("/1: stalled .*unassigned", "lines %s --once %s", group, soon).wants(2)
}

type firstPartitionOnly struct{ kgo.GroupBalancer }

func (b firstPartitionOnly) MemberBalancer(members []kmsg.JoinGroupResponseMember) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	balancer, err := kgo.NewConsumerBalancer(b, members)
	if err != nil {
		return nil, nil, err
	}
	return balancer, balancer.MemberTopics(), nil
}

func (firstPartitionOnly) Balance(b *kgo.ConsumerBalancer, topics map[string]int32) kgo.IntoSyncAssignment {
	plan := b.NewPlan()
	for topic := range topics {
		plan.AddPartition(&b.Members()[0], topic, 0)
	}
	return plan
}

// aMemberThatNeverAsksIsStalled is how a member looks that still asks for a deleted topic of the same name. It has
// the client.id of the tools, whose own fetches must not pass for its.
func aMemberThatNeverAsksIsStalled(s *site) {
	topic, group := s.topic("again", 1), s.name("standing")
	s.send(topic, ids("a", 60))
	cl := s.client(kgo.ClientID("tidemark-cli"), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, cl *kgo.Client, _ map[string][]int32) { cl.PauseFetchTopics(topic) }))
	s.until("stalled for", "lines %s --once %s", group, soon).wants(2).lacks("READ")
	s.tm("why %s -v %s", group, soon).wants(0, "has never fetched").lacks("last fetch")
	cl.ResumeFetchTopics(topic)
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	for read := 0; read < 60; {
		records := cl.PollFetches(ctx).Records()
		s.must(cl.CommitRecords(ctx, records...))
		s.must(ctx.Err())
		read += len(records)
	}
	s.tm("lines %s --once %s", group, soon).wants(0)
}
