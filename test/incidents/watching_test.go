package incidents

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestConsumerThatMovedAndThenStuckFailsRecovery(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		s.send(topic, ids("a", 100), anHourOld)
		s.consume(group, topic, 10)
		s.take("before", group, topic).wants(0)
		s.consume(group, topic, 10)
		member := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
		s.must(member.PollRecords(s.t.Context(), 1).Err())
		takes := 0
		s.await("a delay of 1 s, which the node measures whatever the timestamps say", func() bool {
			takes++
			s.tm("evidence take stuck%d --topic %s --group %s --stalled-after 2h --behind-after 1s %s", takes, topic, group, effects(group)).wants(0)
			return s.tm("evidence diff before stuck%d", takes).code != 0
		})
		s.both("evidence diff before stuck%d", takes).wants(2, "TOO-SLOW 80")

		member.Close()
		s.consume(group, topic, 80)
		s.tm("evidence take through --topic %s --group %s --behind-after 1s %s", topic, group, effects(group)).wants(0)
		s.both("evidence diff before through").wants(0)
	})
}

func TestClientThatCommitsAStaleEpochIsNotCalledALoss(t *testing.T) {
	onlyInSoak(t)
	onThree(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		s.move(topic, 1)
		s.send(topic, ids("a", 10))
		s.move(topic, 2)
		end := int64(10)
		readOn := func() {
			s.send(topic, ids("b", 10), anHourOld)
			end += 10
			commit := kadm.Offsets{}
			commit.AddOffset(topic, 0, end, 0)
			s.await("a commit", func() bool { return s.adm.CommitAllOffsets(t.Context(), group, commit) == nil })
		}
		readOn()
		if s.kafka == nil {
			s.tm("lines %s --once --behind-after 1s", group).wants(3, "incomplete.*stale epoch")
		}
		exporter := s.serve("exporter --share 0s")
		s.await("a verdict that passes", func() bool {
			readOn()
			return strings.Contains(exporter.get("/metrics").out, `tidemark_group_verdict{group="`+group+`",verdict="PASS"} 1`)
		})
	})
}
