package consumer

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/consumer/internal/assignment"
	format "github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// unhurried returns a configuration whose client would look at its topics only once an hour.
func (cl *cluster) unhurried(group string, topics ...string) Config {
	cfg := cl.config(group, topics...)
	cfg.Options = append(cfg.Options, kgo.MetadataMaxAge(time.Hour))
	cfg.BeaconInterval = topicRecheck
	return cfg
}

// createAgain deletes a topic and creates another with its name.
func (cl *cluster) createAgain(t *testing.T, topic string, partitions int32) {
	t.Helper()
	adm := cl.admin(t)
	if _, err := adm.DeleteTopic(ctxOf(t), topic); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the topic is created again", func() bool {
		_, err := adm.CreateTopic(ctxOf(t), partitions, 1, nil, topic)
		return err == nil
	})
	cl.awaitLeaders(t, topic, partitions)
}

func (cl *cluster) awaitLeaders(t *testing.T, topic string, partitions int32) {
	t.Helper()
	eventually(t, "all partitions have leaders", func() bool {
		adm := cl.admin(t) // a new one has no cache
		defer adm.Close()
		ends, err := adm.ListEndOffsets(ctxOf(t), topic)
		return err == nil && ends.Error() == nil && len(ends[topic]) == int(partitions)
	})
}

func (cl *cluster) awaitCommit(t *testing.T, group, topic string, partition int32, offset int64) {
	t.Helper()
	eventually(t, fmt.Sprintf("partition %d is committed at %d", partition, offset), func() bool {
		at, _ := cl.committed(t, group, topic, partition)
		return at == offset
	})
}

func TestATopicThatIsCreatedAgainIsReadFromItsStart(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		protocols(t, cl, func(t *testing.T, p Protocol) {
			t.Parallel()
			topic := cl.topic(t, 2)
			cfg := cl.unhurried(unique(t, "g"), topic)
			cfg.Protocol = p
			cfg.Start = StartLatest
			var got, ids seen
			handle := func(_ context.Context, r Record) Outcome {
				ids.add([]byte(r.TopicID))
				got.add(r.Value)
				return Done
			}
			_, first := start(t, cfg, handle)
			_, second := start(t, cfg, handle)
			eventually(t, "both have been given a partition", func() bool {
				return first.count(EventAssigned) > 0 && second.count(EventAssigned) > 0
			})
			cl.awaitCommit(t, cfg.Group, topic, 0, 0)
			cl.produce(t, topic, 0, 0, 30, 0)
			cl.awaitCommit(t, cfg.Group, topic, 0, 30)
			if n := first.count(EventTopicRecreated) + second.count(EventTopicRecreated); n > 0 {
				t.Errorf("a topic that has not changed was reported %d times", n)
			}
			cl.createAgain(t, topic, 3)
			for partition := range int32(3) {
				cl.produce(t, topic, partition, 100*int(partition+1), 40, 0)
			}
			eventually(t, "all records of the new topic are handled", func() bool { return got.distinct() == 150 })
			cl.awaitCommit(t, cfg.Group, topic, 0, 40)
			if ids.distinct() != 2 || ids.of("") > 0 {
				t.Errorf("the records have %d topic ids, and %d have none", ids.distinct(), ids.of(""))
			}
			eventually(t, "the change is reported", func() bool { return first.count(EventTopicRecreated) > 0 })
			if n := first.count(EventFetchError); n > 20 {
				t.Errorf("%d fetch errors were reported", n)
			}
		})
	})
}

func TestNewPartitionsAreFoundWithoutTheClientsOwnRefresh(t *testing.T) {
	everywhere(t, func(t *testing.T, cl *cluster) {
		protocols(t, cl, func(t *testing.T, p Protocol) {
			t.Parallel()
			topic := cl.topic(t, 1)
			cfg := cl.unhurried(unique(t, "g"), topic)
			cfg.Protocol = p
			_, ev := start(t, cfg, func(context.Context, Record) Outcome { return Done })
			cl.awaitCommit(t, cfg.Group, topic, 0, 0)
			if grown, err := cl.admin(t).UpdatePartitions(ctxOf(t), 3, topic); err != nil || grown.Error() != nil {
				t.Fatal(err, grown.Error())
			}
			cl.awaitLeaders(t, topic, 3)
			cl.produce(t, topic, 2, 0, 5, 0)
			cl.awaitCommit(t, cfg.Group, topic, 2, 5)
			if n := ev.count(EventTopicRecreated); n > 0 {
				t.Errorf("a topic that has only grown was reported %d times as another", n)
			}
		})
	})
}

func TestTheOldIDOfBrokersThatAreBehindIsNoNewTopic(t *testing.T) {
	cl, fk := fake(t, kfake.NumBrokers(3))
	topic := cl.topic(t, 1)
	cfg := cl.unhurried(unique(t, "g"), topic)
	cl.produce(t, topic, 0, 0, 5, 0)
	c, ev := start(t, cfg, func(context.Context, Record) Outcome { return Done })
	cl.awaitCommit(t, cfg.Group, topic, 0, 5)

	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	stale, err := req.RequestWith(ctxOf(t), cl.client(t))
	if err != nil {
		t.Fatal(err)
	}
	present := types.UUID(stale.Topics[0].TopicID)
	deleted := types.UUID{1}
	stale.Topics[0].TopicID = deleted
	var staleAnswers atomic.Int64
	fk.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fk.KeepControl()
		if fk.CurrentNode() == 0 {
			return nil, nil, false
		}
		staleAnswers.Add(1)
		resp := *stale
		resp.SetVersion(req.GetVersion())
		return &resp, nil, true
	})
	eventually(t, "two of three brokers have told the old id often", func() bool { return staleAnswers.Load() >= 16 })
	if n := ev.count(EventTopicRecreated); n > 0 {
		t.Errorf("the topic was reported %d times as another", n)
	}
	running := c.loop.Load()
	assigning := &loop{c: c, calls: running.calls, dead: running.dead, topicIDs: map[string]topicIDs{topic: {read: present}}}
	for id, want := range map[types.UUID]bool{deleted: true, present: false} {
		if got := assigning.disputed(ctxOf(t), &bounds{logs: logOf(topic, id, 5)}); got != want {
			t.Errorf("an assignment waits for the id %s: %t, want %t", id, got, want)
		}
	}
}

func TestOnlyACommitForTheDeletedTopicIsIgnored(t *testing.T) {
	present, other := types.UUID{1}, types.UUID{2}
	here := beacon.HomeOf("cluster", "t")
	for _, c := range []struct {
		name                    string
		id                      types.UUID
		home                    uint32
		offset, start, finished int64
	}{
		{"this topic", present, here, 30, 30, 2},
		{"an owner that writes no id", types.UUID{}, 0, 30, 30, 2},
		{"copied from another cluster", other, beacon.HomeOf("old", "t"), 30, 30, 0},
		{"copied from another name", other, beacon.HomeOf("cluster", "t-old"), 30, 30, 0},
		{"set by a tool that keeps the metadata", other, here, 20, 20, 0},
		{"the deleted topic", other, here, 30, 0, 0},
		{"another topic, and nothing shows a copy", other, 0, 30, 0, 0},
	} {
		text := beacon.Encode(beacon.Beacon{
			Position: 33, Effect: 30, Done: beacon.Set{{First: 31, Last: 32}}, TopicID: idText(c.id), Home: c.home,
		}, beacon.DefaultLimit)
		l := &loop{cfg: &Config{}, fetched: map[fetchedKey]fetchedOffset{{topic: "t"}: {offset: c.offset, text: text}}}
		b := &bounds{logs: logOf("t", present, 60), clusterID: "cluster"}
		if bg := l.decide(b, types.TopicPartition{Topic: "t"}, 0); bg.start != c.start || bg.restored.Len() != c.finished {
			t.Errorf("%s: begins at %d with %d finished, want %d and %d", c.name, bg.start, bg.restored.Len(), c.start, c.finished)
		}
	}
}

func TestANewOwnerObeysACopiedCommitAndNotALateOne(t *testing.T) {
	for name, want := range map[string]struct{ handled, reports int }{"late": {80, 1}, "copied": {10, 0}} {
		t.Run(name, func(t *testing.T) {
			cl, _ := fake(t)
			topic := cl.topic(t, 2)
			cfg := cl.config(unique(t, "g"), topic)
			cl.produce(t, topic, 0, 0, 30, 0)
			first, _ := start(t, cfg, func(context.Context, Record) Outcome { return Done })
			cl.awaitCommit(t, cfg.Group, topic, 0, 30)
			stop(t, first)
			_, text := cl.committed(t, cfg.Group, topic, 0)
			if name == "late" {
				cl.createAgain(t, topic, 2)
			} else {
				topic = cl.topic(t, 2)
			}
			cl.produce(t, topic, 0, 0, 40, 0)
			cl.produce(t, topic, 1, 40, 40, 0)
			cfg = cl.config(unique(t, "g"), topic)
			cfg.Start = StartLatest
			commits := kadm.Offsets{}
			commits.Add(kadm.Offset{Topic: topic, At: 30, LeaderEpoch: -1, Metadata: text})
			if err := cl.admin(t).CommitAllOffsets(ctxOf(t), cfg.Group, commits); err != nil {
				t.Fatal(err)
			}

			var got seen
			_, ev := start(t, cfg, func(_ context.Context, r Record) Outcome { got.add(r.Value); return Done })
			cl.awaitCommit(t, cfg.Group, topic, 0, 40)
			cl.awaitCommit(t, cfg.Group, topic, 1, 40)
			if n := ev.count(EventTopicRecreated); got.distinct() != want.handled || n != want.reports {
				t.Errorf("%d records were handled and %d commits ignored, want %+v", got.distinct(), n, want)
			}
		})
	}
}

// logOf returns the bounds of a topic with one partition.
func logOf(topic string, id types.UUID, end int64) *logbounds.Bounds {
	return &logbounds.Bounds{
		Topics:        map[string]logbounds.Topic{topic: {ID: id, Partitions: []int32{0}}},
		LogStart:      kadm.ListedOffsets{topic: {0: {}}},
		HighWatermark: kadm.ListedOffsets{topic: {0: {Offset: end}}},
	}
}

func TestEveryFailingRecordThatTheLogLosesHasACopy(t *testing.T) {
	remove := func(t *testing.T, cl *cluster, topic string) {
		if _, err := cl.admin(t).DeleteTopic(ctxOf(t), topic); err != nil {
			t.Fatal(err)
		}
	}
	for name, c := range map[string]struct {
		lose    func(*testing.T, *cluster, string)
		revoked bool // before the consumer has looked at its topics again
	}{
		"retention":               {lose: func(t *testing.T, cl *cluster, topic string) { cl.deleteBelow(t, topic, 50) }},
		"a topic created again":   {lose: func(t *testing.T, cl *cluster, topic string) { cl.createAgain(t, topic, 1) }},
		"a deleted topic":         {lose: remove},
		"a deletion and a revoke": {lose: remove, revoked: true},
	} {
		t.Run(name, func(t *testing.T) {
			cl, _ := fake(t)
			topic := cl.topic(t, 1)
			cl.produce(t, topic, 0, 0, 50, 5)
			cfg := cl.unhurried(unique(t, "g"), topic)
			cfg.QuarantineTopic = cl.topic(t, 1)
			if c.revoked {
				cfg.BeaconInterval = time.Hour
			}
			var topicID atomic.Value
			cfg.OnAssigned = func(ctx context.Context, _ string, _ int32, _ int64) error {
				topicID.CompareAndSwap(nil, AssignedTopicID(ctx))
				return nil
			}
			member, _ := start(t, cfg, func(context.Context, Record) Outcome { return Retry(0).Because(errors.New("HTTP 500")) })
			eventually(t, "all are in hand", func() bool { ln, _ := lineOf(t, member, topic, 0); return ln.Position == 50 })
			if ends, err := cl.admin(t).ListEndOffsets(ctxOf(t), cfg.QuarantineTopic); err != nil || ends[cfg.QuarantineTopic][0].Offset != 0 {
				t.Fatalf("records that are still in the log have copies: %v, %v", ends, err)
			}
			c.lose(t, cl, topic)
			if c.revoked {
				stop(t, member)
			}
			ctx, cancel := context.WithTimeout(ctxOf(t), patience)
			defer cancel()
			reader := cl.client(t, kgo.ConsumeTopics(cfg.QuarantineTopic))
			for copied := map[int64]bool{}; len(copied) < 50; {
				if ctx.Err() != nil {
					t.Fatalf("%d of 50 records have a copy", len(copied))
				}
				for r := range reader.PollFetches(ctx).RecordsAll() {
					origin, ok, _ := format.Parse(r.Headers)
					if !ok {
						continue
					}
					copied[origin.Offset] = true
					if origin.TopicID == "" || origin.TopicID != topicID.Load() {
						t.Fatalf("a copy from the topic %q, want %q", origin.TopicID, topicID.Load())
					}
				}
			}
		})
	}
}

func TestAnErrorOfEveryPollIsReportedOnce(t *testing.T) {
	var ev events
	l := &loop{cfg: &Config{Events: ev.add}}
	p := &part{a: assignment.New(assignment.Options{})}
	for now := range int64(1000) {
		l.fetchError(p, "t", 0, kerr.UnknownTopicID, now)
	}
	l.fetchError(p, "t", 0, kerr.TopicAuthorizationFailed, 1000)
	l.fetchError(p, "t", 0, kerr.TopicAuthorizationFailed, 1000+repeatErrorMs)
	if n := ev.count(EventFetchError); n != 3 {
		t.Errorf("%d events, want one for each error and one for the repeat", n)
	}
}

func TestOpenWaitsOutAQuotaToCreateTheQuarantineTopic(t *testing.T) {
	t.Parallel()
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	fake.ControlKey(kmsg.CreateTopics.Int16(), func(req kmsg.Request) (kmsg.Response, error, bool) {
		resp := req.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = []kmsg.CreateTopicsResponseTopic{{Topic: "bad", ErrorCode: kerr.ThrottlingQuotaExceeded.Code}}
		return resp, nil, true
	})
	c, err := Open(Config{Brokers: fake.ListenAddrs(), Group: "g", Topics: []string{"orders"}, QuarantineTopic: "bad"})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	if topics, err := c.adm.ListTopics(t.Context()); err != nil || !topics.Has("bad") {
		t.Errorf("the topics are %v: %v", topics.Names(), err)
	}
}
