package incidents

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

const toSix = grow + "--to 6 --commits-are-effects "

// runStreams lets a member of a streams group beat until it has tasks, and leave. The group keeps its topology.
func (s *site) runStreams(group string, topology *streamsapp.Topology) {
	s.t.Helper()
	s.tm("config set --group %s streams.initial.rebalance.delay.ms=0", group).wants(0)
	cl := s.client()
	m := &streamsapp.Member{Group: group, ID: "thread-1", Process: "p", Topology: topology}
	testkit.Await(s.t, "tasks", func(ctx context.Context) error {
		if err := m.Send(ctx, cl, m.Heartbeat()); err != nil || len(m.Active) > 0 {
			return err
		}
		return fmt.Errorf("the member has %v", m.Status)
	})
	testkit.Await(s.t, "the member to leave", func(ctx context.Context) error { return m.Send(ctx, cl, m.Leave()) })
}

// createAgain deletes a topic of one partition, and creates one with the same name.
func (s *site) createAgain(stem string) {
	s.t.Helper()
	s.tm("topic delete %s --yes", s.name(stem)).wants(0)
	s.until("^created topic", "topic create %s -p 1", s.name(stem))
	s.awaitLeaders(s.name(stem), 1)
}

func TestPartitionsAreNotAddedUnderAStreamsGroupWithState(t *testing.T) {
	onOne(t, func(s *site) {
		counter, clicks := s.name("counter"), s.topic("clicks", 3)
		s.tm(toSix+"--dir early", clicks).wants(0)
		s.runStreams(counter, streamsapp.Counting(counter, clicks))
		broken := "streams application " + counter + " cannot run with more partitions"
		s.both(toSix, clicks).wants(4, broken, "dual-publish")
		s.tm("change run early --all").wants(2, "^switch +stopped .*"+broken, "Nothing has been changed yet")
		s.tm("topic grow %s -p 6 --dry-run", clicks).wants(0, "It has 3 partitions", "^! The "+broken)
		s.tm("topic delete %s --dry-run", clicks).wants(0, counter+" stops without its input topic")
		s.tm("topic delete %s-changelog --dry-run", counter).wants(0, counter+" restores its state from")
		s.tm("topic grow %s -p 6", clicks).wants(4, "^! The "+broken, "add --yes")
		s.tm("topic grow %s -p 6 --yes", clicks).wants(0, "It has 3 partitions", "^! The "+broken, "has 6 partitions")

		// The twin has no state.
		filter, taps := s.name("filter"), s.topic("taps", 3)
		s.runStreams(filter, streamsapp.Reading(taps))
		s.tm(toSix+"--dir taps", taps).wants(0, "note: the streams application "+filter+" reads")
		s.tm("change run taps --all").wants(0)
		s.tm("topic grow %s -p 7 --yes", taps).wants(0, "has 7 partitions").lacks("^! The ")
	})
}

func TestPartitionsAreNotAddedUnderAClassicStreamsApplication(t *testing.T) {
	onOne(t, func(s *site) {
		count, clicks, taps := s.name("count"), s.topic("clicks", 3), s.topic("taps", 3)
		changelog := count + "-v2-totals-changelog"
		s.tm("topic create %s -p 3 -c cleanup.policy=compact,delete", changelog).wants(0)
		s.awaitLeaders(changelog, 3)
		s.send(changelog, ids("k", 9), anHourOld)
		s.commit(count+"-v2", clicks, 3, 0)
		s.both(toSix, clicks).wants(4, "streams application "+count+"-v2 cannot run", changelog)
		s.tm("change plan retention %s --dir short --set retention.ms=60000 "+fast, changelog).wants(0)
		s.tm("change run short").wants(2, "at most 9 records from which the streams application")

		// The twin is a group whose name only begins like that of the changelog.
		s.commit(count, taps, 3, 0)
		s.commit("connect-"+s.name("archive"), taps, 3, 0)
		s.tm(toSix+"--dir taps", taps).wants(0, "note: the sink connector archive").lacks("streams")
		s.tm("change run taps --all").wants(0)
		s.tm("change plan retention %s --dir long --set retention.ms=86400000 "+fast, changelog).wants(0)
		s.tm("change run long").wants(0)
	})
}

func TestPartitionsAreNotAddedToACompactedLog(t *testing.T) {
	onOne(t, func(s *site) {
		prices := s.topic("prices", 3, "cleanup.policy=compact")
		s.tm(toSix+"--dir early", prices).wants(0)
		s.send(prices, ids("k", 30))
		s.both(toSix, prices).wants(4, "deleted keys and old values come back", "dual-publish")
		s.tm("change run early --all").wants(2, "is compacted", "Nothing has been changed yet")
		s.tm("topic grow %s -p 6 --dry-run", prices).wants(0, "It has 3 partitions", "^! The topic .* is compacted")
		s.tm("topic grow %s -p 6", prices).wants(4, "It has 3 partitions", "^! The topic .* is compacted", "add --yes")
		s.tm("topic grow %s -p 2", prices).wants(1)

		// The twin has no key yet.
		s.tm(toSix+"--dir empty", s.topic("empty", 3, "cleanup.policy=compact")).wants(0)
		s.tm("change run empty --all").wants(0)
		s.tm("topic grow %s -p 7 --yes", s.name("empty")).wants(0, "has 7 partitions")
	})
}

func TestSwitchWaitsUntilAMemberHasEachNewPartition(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 3)
		s.commit(group, topic, 3, 0)
		member := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.HeartbeatInterval(200*time.Millisecond),
			kgo.MetadataMinAge(time.Hour/2), kgo.MetadataMaxAge(time.Hour))
		s.until(topic+".*0.*2", "group members %s", group)
		s.tm(toSix+"--dir grow", topic).wants(0)
		s.tm("change run grow --until switch").wants(0)
		waits := "no member of " + group
		if s.kafka != nil { // it has no commit there either
			waits = group + " does not read"
		}
		s.until(waits, "change run grow --wait 1ms --from-start %s", group).wants(3).lacks("every group reads")

		member.ForceMetadataRefresh()
		s.tm("change run grow --all --from-start %s", group).wants(0, "every group reads all of them$")
	})
}

func TestStopConditionsWithAnAgeStopAChange(t *testing.T) {
	onOne(t, func(s *site) {
		pushed := func(stem string, status int) (topic string) {
			topic = s.topic(stem, 1)
			s.send(topic, ids("a", 5))
			endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
			s.t.Cleanup(endpoint.Close)
			push := s.command(s.t.Context(), "push %s --group %[1]s --to %s", topic, endpoint.URL)
			s.must(push.Start())
			s.t.Cleanup(func() { _ = push.Wait() }) // it is killed
			return topic
		}
		failing, healthy := pushed("failing", http.StatusServiceUnavailable), pushed("healthy", http.StatusOK)
		s.until("IDLE", "why %s -v", healthy)
		s.until("EFFECT-BEHIND", "why %s -v", failing)
		for _, word := range []string{"EFFECT-BEHIND", "STALLED"} {
			plan := grow + "--dir %[1]s-%[2]s --group %[1]s --to 2 --stop-if '%[2]s 5ms'"
			s.tm(plan, failing, word).wants(0)
			s.tm("change run %s-%s --all --wait 2m", failing, word).wants(2, "stopped: "+failing+" .*"+word)
			s.tm(plan, healthy, word).wants(0)
			s.tm("change run %s-%s --until switch", healthy, word).wants(0)
		}
		s.tm(toSix+"--stop-if 'STALLED 3'", healthy).wants(1, "STALLED has no number")
		s.tm(toSix+"--stop-if RETRYING", healthy).wants(4, "would never stop the change: it needs a share group")
	})
}

func TestRetentionAsksAboutAQueueWhoseTopicWasCreatedAgain(t *testing.T) {
	onOne(t, func(s *site) {
		topic := s.topic("jobs", 1)
		queue := s.queue("workers", topic, "share.auto.offset.reset=earliest")
		s.createAgain("jobs")
		s.await("the queue to forget the old topic", func() bool { return !s.tm("queue describe %s", queue).matches("^" + topic) })
		s.send(topic, ids("a", 30), anHourOld)
		s.tm("change plan retention %s --dir short --set retention.ms=60000 "+fast, topic).wants(0)
		s.tm("change run short").wants(3, "whether share group "+queue+" will read", "at most 30 records").lacks("no group would lose")

		// The twins: a retention that deletes nothing, and a queue that begins at the end.
		s.tm("change plan retention %s --dir long --set retention.ms=86400000 "+fast, topic).wants(0)
		s.tm("change run long").wants(0, "no group would lose a record")
		s.tm("config set --group %s share.auto.offset.reset=latest", queue).wants(0)
		s.until("no group would lose a record", "change run short").wants(0)
	})
}

func TestFilesAboutADeletedTopicDoNotPassForItsSuccessor(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		s.commit(group, topic, 1, 0)
		s.write("shown.json", s.tm("group offsets %s --format json", group).wants(0).out)
		s.tm("group restore %s shown.json --yes", group).wants(0).lacks("no ids")
		s.tm(toSix+"--dir planned", topic).wants(0)
		s.tm("change plan retention %s --dir switched --set retention.ms=-1 "+fast, topic).wants(0)
		s.tm("change run switched --until reconcile").wants(0)

		s.createAgain("t")
		s.tm("topic alter %s --set retention.ms=999999999 --yes", topic).wants(0)
		s.tm("group restore %s shown.json --yes", group).wants(4, "another topic of this name")
		s.tm("change run planned --all").wants(2, "was deleted and created again")
		s.tm("change abort switched --why test").wants(0)
		s.until("retention.ms=999999999", "topic describe %s", topic)
	})
}

func TestEvidenceDoubtsAGroupThatWentOnBehindDeletedRecords(t *testing.T) {
	onOne(t, func(s *site) {
		group, topic := s.name("g"), s.topic("t", 1)
		take := func(dir string) { s.tm("evidence take %s --topic %s --stalled-after 1h", dir, topic).wants(0) }
		s.send(topic, ids("a", 100))
		s.commit(group, topic, 1, 40)
		take("before")

		// The twin: only what the group had committed is deleted. Nobody has asked about its effects.
		s.expire(topic, 40)
		take("healthy")
		s.both("evidence diff before healthy").wants(0, "no group has lost a commit or a record", group+" does not report them")

		s.expire(topic, 100)
		s.send(topic, ids("b", 10))
		s.consume(group, topic, 10)
		take("after")
		diff := s.both("evidence diff before after").lacks("no group has lost")
		if diff.matches("EXPIRED") { // Tidemark's monitor has had its next round, and has proved the loss
			diff.wants(2, "EXPIRED 60")
		} else {
			diff.wants(3, "has read offsets 40 to 99")
		}
	})
}
