package incidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// queue makes a share group that begins at the start of a topic, and gives a record two deliveries.
func (s *site) queue(stem, topic string, settings ...string) string {
	s.t.Helper()
	group := s.name(stem)
	s.tm("config set --group %s share.delivery.count.limit=2 %s", group, strings.Join(settings, " ")).wants(0)
	s.until("^"+topic, "queue reset %s --topic %s --to start --yes", group, topic)
	return group
}

// work joins a share group, and answers n deliveries as the table says for their keys. It accepts all others, and
// notes their ids in GROUP.done. The worker keeps the records whose answer is AckRenew.
func (s *site) work(group, topic string, n int, answers map[string]kgo.AckStatus) *kgo.Client {
	s.t.Helper()
	cl := s.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.ClientID("resizer"))
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	done, _ := os.ReadFile(s.path(group + ".done"))
	for n > 0 {
		fetches := cl.PollFetches(ctx)
		s.must(fetches.Err())
		for r := range fetches.RecordsAll() {
			answer, special := answers[string(r.Key)]
			if n--; !special {
				answer, done = kgo.AckAccept, fmt.Appendf(done, "%s\n", r.Key)
			}
			if r.Ack(answer); answer == kgo.AckRenew {
				go keep(cl, r)
			}
		}
		s.must(cl.FlushAcks(ctx))
	}
	s.write(group+".done", string(done))
	return cl
}

// keep renews the lock of a record until its client is closed.
func keep(cl *kgo.Client, r *kgo.Record) {
	for {
		select {
		case <-cl.Context().Done():
			return
		case <-time.After(5 * time.Second):
			r.Ack(kgo.AckRenew)
		}
	}
}

// queues has a share group that has accepted all records, or has used up the deliveries of one.
func (c scene) queues() []question {
	stem, truth := c.stem+" queue", c.either(0, 2)
	topic := c.topic(c.stem+"-jobs", 1)
	c.send(topic, ids("a", 10))
	group, answers := c.queue(c.stem+"-workers", topic), map[string]kgo.AckStatus{}
	if c.damaged {
		answers["a3"] = kgo.AckRelease
	}
	c.work(group, topic, c.either(10, 11), answers).Close()
	asks := []kmsg.Key{kmsg.ListOffsets, kmsg.ShareGroupDescribe, kmsg.DescribeShareGroupOffsets}
	either := func(healthy, damaged string) string { return []string{healthy, damaged}[truth/2] }
	return []question{
		{judge: "lines", name: stem, truth: truth, asks: append(asks, kmsg.ListGroups), ask: c.asking("lines --once --topic %s", topic), shows: group},
		{judge: "why", name: stem, asks: asks, ask: c.asking("why %s -v", group), shows: either("IDLE", "GIVEN-UP 1")},
		{judge: "queue describe", name: stem, asks: asks, ask: c.asking("queue describe %s", group), shows: either(`10 +10( +0){5}`, "offset 3: given up")},
		{
			judge: "reconcile --effects", name: stem, truth: truth, asks: append(asks, kmsg.Fetch), shows: either("10 +done", "GIVEN UP +1"),
			ask: c.asking("reconcile %s --group %s --effects %[2]s.done", topic, group),
		},
	}
}

// TestTheOperatorSeesIntoAQueue has clusters of its own, since its group would fail every other test.
func TestTheOperatorSeesIntoAQueue(t *testing.T) {
	t.Parallel()
	t.Run("tidemark", func(t *testing.T) {
		seeIntoQueue(newSite(t, testkit.StartNodes(t, 1, settingsOf(1)...).Bootstrap()), true)
	})
	t.Run("kafka", func(t *testing.T) {
		onlyInSoak(t)
		seeIntoQueue(newSite(t, testkit.StartKafkaNodes(t, 1, settingsOf(1)...).Bootstrap()), false)
	})
}

func seeIntoQueue(s *site, reported bool) {
	s.awaitCluster(1)
	topic, letters := s.topic("jobs", 1), s.topic("dlq.jobs", 1, "errors.deadletterqueue.group.enable=true")
	s.send(topic, ids("a", 10), anHourOld)
	group := s.queue("workers", topic, "errors.deadletterqueue.topic.name="+letters, "share.record.lock.duration.ms=60000")
	s.both("lines --once").wants(2, group+" +No consumers", "no workers")
	s.tm("change plan retention %s --dir short --set retention.ms=60000 "+fast, topic).wants(0)
	s.tm("change run short --wait 1ms").wants(2, group)

	// The worker rejects a2, accepts a4 without an effect, and keeps a6.
	worker := s.work(group, topic, 10, map[string]kgo.AckStatus{"a2": kgo.AckReject, "a4": kgo.AckAccept, "a6": kgo.AckRenew})
	s.until(topic+"/0:2 +"+group, "quarantine list %s", letters)
	s.until(topic+` +0 +\d +10 +1 `, "queue describe %s", group)
	const patient = "--stalled-after 2h --behind-after 0"
	reconcile := fmt.Sprintf("reconcile %s --group %s --effects %[2]s.done", topic, group)
	if reported {
		s.both("lines %s --once "+patient, group).wants(0, "1 held by 1 worker, 1 given up .* ago")
		s.both("lines --once --stalled-after 1ms").wants(2, "stalled for")
		s.both("why %s -v "+patient, group).wants(0, `offset 6 is held by resizer \(127.0.0.1\) for .*, renewed .*, in delivery 1 of 2`, `key "a6"`,
			"offset 2: rejected .* with a dead letter")
		s.both("%s", reconcile).wants(2, `NO EFFECT +1\n +a4`, `GIVEN UP +1\n +a2`, `IN HAND +1\n +a6`)
		for flags, key := range map[string]string{"": "a2", "--mask " + topic + ":key": `\*\*\*`} {
			console := s.serve("console %s", flags)
			s.await("the key "+key, func() bool { return console.get("/group?name=" + group).matches("<dt>Key</dt><dd><code>" + key + "<") })
		}
		s.serve("exporter").get("/metrics").wants(0, `^tidemark_queue_records\{.*state="held".*\} 1$`, `^tidemark_queue_given_up_total\{.*\} 1$`, `verdict="GIVEN-UP"`).lacks("kafka_consumergroup_lag")
	} else {
		s.both("lines %s --once "+patient, group).wants(3, "1 unfinished, what is held or given up is not reported")
		s.both("why %s -v "+patient, group).wants(3, "not reported: .*who holds")
		// The start may trail behind a2, and then its letter could be from before a reset.
		if a := s.tm("%s", reconcile); a.code == 2 {
			a.wants(2, `GIVEN UP +1\n +a2`, "^  a4: ", "^  a6: ").lacks("NO EFFECT")
		} else {
			a.wants(3, "^  a2: .*has a dead letter", "^  a4: ", "^  a6: ").lacks("NO EFFECT")
		}
	}

	// The letter has no copy, so the original goes back, with its id.
	s.tm("quarantine redrive %s --all --yes", letters).wants(0, "redriven +"+topic+"/0:10")
	s.tm("consume %s --from 10 --count 1 --keys --headers", topic).wants(0, "^tm-event-id=a2,tm-redrives=1\ta2\t{}$")
	worker.Close()
	keys := strings.Fields(s.tm("consume %s --share %s --exit-at-end --layout '%%k '", topic, group).wants(0).out)
	if slices.Sort(keys); !slices.Equal(keys, []string{"a2", "a6"}) {
		s.t.Errorf("the next worker got %q", keys)
	}
	s.until("nothing is unfinished", "lines %s --once", group).wants(map[bool]int{true: 0, false: 3}[reported])

	s.tm(grow+"--to 2 --dir grow --commits-are-effects", topic).wants(0)
	s.tm("change run grow --all").wants(0)
	s.tm("queue describe %s", group).wants(0, topic+" +1 +0 +0 ")

	s.tm("group reset %s --topic %s:0 --to 8 --yes", group, topic).wants(0)
	s.tm("consume %s --share %s --count 1 --layout %%k", topic, group).wants(0, "^a8$")
	// The consumer may have prefetched a9, which is then only possibly lost. Nobody has fetched offset 10. The count
	// starts with "up to" until Tidemark's monitor has proved it.
	s.expire(topic, 11)
	bound := map[bool]string{true: `\b`, false: "up to "}[reported]
	s.until(bound+"[1-3] records? deleted unfinished", "lines %s --once", group).wants(2)
	s.tm("group describe %s", group).wants(0, "tidemark queue describe")
	s.tm("group save %s saved.json", group).wants(1, "share group")
	s.tm("group offsets %s --delete %s --yes", group, topic).wants(1, "tidemark queue delete")
	s.tm("group delete %s --yes", group).wants(0)
	s.both("lines --once").wants(0)
}

// Apache Kafka keeps reporting the start offset of the old records until the new one is acknowledged.
func TestANewRecordInAQuietQueueOnKafkaIsNotLate(t *testing.T) {
	onlyInSoak(t)
	t.Parallel()
	s := newSite(t, testkit.StartKafkaNodes(t, 1, settingsOf(1)...).Bootstrap())
	s.awaitCluster(1)
	topic := s.topic("jobs", 1)
	s.send(topic, ids("a", 10), anHourOld)
	group := s.queue("workers", topic)
	s.work(group, topic, 10, nil).Close()
	s.send(topic, ids("b", 1))
	s.until(topic+` +0 +0 +11 +1 `, "queue describe %s", group)
	s.both("lag %s", group).wants(3, "1 unfinished").lacks("60 min")

	// A record that is held while newer ones finish takes more than one reading.
	s.work(group, topic, 1, map[string]kgo.AckStatus{"b0": kgo.AckRenew})
	other := s.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	go func() {
		for other.Context().Err() == nil {
			other.PollFetches(other.Context()) // each poll accepts the records of the last
		}
	}()
	exporter := s.serve("exporter --stalled-after 10s")
	testkit.Await(t, "the held record", func(context.Context) error {
		s.send(topic, ids("c", 1))
		if page := exporter.get("/metrics"); !page.matches(`verdict="STALLED".*\} 1$`) {
			return errors.New(page.out)
		}
		return nil
	})
	s.tm("queue describe %s", group).wants(0, topic+` +0 +10 `)
}

func TestTheExampleOfAQueueRedrivesItsPoisonousRecord(t *testing.T) {
	onlyInSoak(t)
	cmd := exec.CommandContext(t.Context(), filepath.Join(testkit.Root(), "examples/queue/run.sh"))
	cmd.Env = append(os.Environ(), "TIDEMARK="+testkit.Binary(t), fmt.Sprint("PORT=", testkit.FreePort(t)))
	out, err := cmd.CombinedOutput()
	story := regexp.MustCompile(`(?s)398 images were resized by \d\d workers.*Offset 7 is held by resize-.*GIVEN UP +1\n +image-100.*redriven.*400 +done`)
	if t.Logf("%s", out); err != nil || !story.Match(out) {
		t.Error(err)
	}
}
