package incidents

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// anyDisk lets a plan ignore how full the disk of this machine is.
const anyDisk = " --fill-limit 100"

// TestAClusterIsLookedAfter takes one cluster of three voters and a broker through its second day.
// Each part builds on the one before.
func TestAClusterIsLookedAfter(t *testing.T) {
	t.Parallel()
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := testkit.Start(t, rig.Spec{
			System: system, Quorum: rig.Dynamic, Nodes: rig.WithRoles(rig.Both, rig.Both, rig.Both, rig.Broker),
			Settings: append(settingsOf(1), "default.replication.factor=1", // what a lone node's file may have
				"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"),
		})
		s := newSite(t, c.Bootstrap())
		s.nodes = c.Nodes
		s.awaitCluster(4)
		s.placed("orders", []int32{1}, []int32{1}, []int32{1}, []int32{1})
		s.send("orders", ids("a", 200))
		grows(s)
		balances(s)
		stopsForOthers(s)
		removesALiveVoter(s)
		removesADeadBroker(s, system)
		s.until(`"outcome": "PASS"`, "reconcile orders --sent orders.sent --format json").wants(0)
	})
}

// placed creates a topic with these replicas.
func (s *site) placed(name string, replicas ...[]int32) {
	s.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i, on := range replicas {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: on})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(s.t.Context(), s.reader().Changes())
	s.must(err)
	s.must(kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	s.awaitLeaders(name, len(replicas))
}

func (s *site) reader() *cluster.Reader { return cluster.New(s.client(), time.Minute) }

// awaitAll waits until something holds for every partition.
func (s *site) awaitAll(what string, holds func(topic string, p cluster.Partition) bool) {
	s.t.Helper()
	from := s.reader()
	testkit.Await(s.t, what, func(ctx context.Context) error {
		read, err := from.Layout(ctx, nil)
		layout, _ := coverage.Seen(read)
		for _, t := range layout.Topics {
			for _, p := range t.Partitions {
				if !holds(t.Name, p) {
					return fmt.Errorf("%s is %+v", t.Name, p)
				}
			}
		}
		return err
	})
}

// mortal is a connection that ends its run instead of sending anything, once dies says so.
type mortal struct {
	net.Conn
	dies func() bool
}

func (m mortal) Write(b []byte) (int, error) {
	if m.dies() {
		return 0, net.ErrClosed
	}
	return m.Conn.Write(b)
}

// runKilled does the steps of a change before one, and is killed after the first entry of each kind
// in each step. After an action it is killed twice: the first time, the entry about it is lost.
func (s *site) runKilled(dir string, until staged.Name) {
	s.t.Helper()
	path, kills, total := s.path(dir+"/journal.ndjson"), map[string]int{}, 0
	for reached := false; !reached; {
		var mu sync.Mutex
		before, err := os.ReadFile(path)
		s.must(err)
		keep := -1
		reached = s.runUntilKilled(dir, until, func() bool {
			mu.Lock()
			defer mu.Unlock()
			text, _ := os.ReadFile(path)
			if keep >= 0 || len(text) == len(before) {
				return keep >= 0
			}
			var e staged.Entry
			last := bytes.LastIndexByte(text[:len(text)-1], '\n') + 1
			if json.Unmarshal(text[last:], &e) != nil {
				return false
			}
			switch kind := fmt.Sprint(e.Step, e.Event, e.Action); {
			case kills[kind] == 0 && e.Event == staged.Acted:
				keep, kills[kind] = last, 1
			case kills[kind] < 2:
				keep, kills[kind] = len(text), 2
			}
			return keep >= 0
		})
		if mu.Lock(); keep >= 0 {
			s.must(os.Truncate(path, int64(keep)))
			total++
		}
		mu.Unlock()
	}
	s.t.Logf("%s was killed %d times", dir, total)
}

// runUntilKilled works on one step, unless that is the step until.
func (s *site) runUntilKilled(dir string, until staged.Name, fatal func() bool) (reached bool) {
	s.t.Helper()
	c, err := change.Open(s.path(dir), true)
	s.must(err)
	defer c.Close()
	if c.State.Step == until {
		return true
	}
	ctx, kill := context.WithTimeout(s.t.Context(), patience)
	defer kill()
	dies := func() bool {
		if fatal() {
			kill()
		}
		return ctx.Err() != nil
	}
	cl, err := kgo.NewClient(append(slices.Clone(s.dial), kgo.Dialer(func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, host)
		return mortal{conn, dies}, err
	}))...)
	s.must(err)
	defer cl.Close()
	tools := change.NewTools(cluster.New(cl, time.Minute), time.Minute, nil)
	tools.Every = 100 * time.Millisecond
	if d, err := c.Step(ctx, tools); d.Cleared() == nil && !errors.Is(ctx.Err(), context.Canceled) {
		s.t.Fatalf("step %s of %s: %+v, %v", c.State.Step, dir, d, err)
	}
	return false
}

func (s *site) journal(dir string) []staged.Entry {
	s.t.Helper()
	c, err := change.Open(s.path(dir), false)
	s.must(err)
	s.must(c.Close())
	return c.Journal
}

func grows(s *site) {
	s.until("Only one replica of .*"+offsetsTopic, "cluster describe --check").wants(0)
	s.tm("change plan grow --to 5").wants(4, "5 replicas need as many brokers")
	s.tm("change plan grow --sample 0"+anyDisk).wants(0, `BROKER +RACK +REPLICAS +LEADERS +SIZE`, `5 partitions to move, .* to copy in about`, "default.replication.factor=1",
		"share.coordinator.state.topic.replication.factor=1, so __share_group_state")
	s.placed("meanwhile", []int32{2})
	s.runKilled("change-grow", "")
	var order []string
	for _, e := range s.journal("change-grow") {
		for _, m := range e.Wave {
			order = append(order, map[bool]string{true: "internal", false: "other"}[strings.HasPrefix(m.Topic, "__")])
		}
		if e.Action == staged.Configure {
			order = append(order, "min ISR")
		}
	}
	if order = slices.Compact(order); !slices.Equal(order, []string{"internal", "other", "min ISR"}) {
		s.t.Errorf("the order was %v", order)
	}
	s.awaitAll("three replicas", func(_ string, p cluster.Partition) bool { return len(p.Replicas) == 3 && len(p.ISR) == 3 })
	for _, topic := range []string{"orders", offsetsTopic, "__transaction_state"} { // the last did not exist
		s.until(`min.insync.replicas\W+2\b`, "config describe --topic %s min.insync.replicas", topic)
	}
	s.tm("cluster describe").wants(0).lacks("could hold")
}

func balances(s *site) {
	s.placed("lopsided", slices.Repeat([][]int32{{1, 2}}, 12)...)
	s.send("lopsided", ids("b", 100))
	s.tm("change plan balance --sample 100ms --rate 50000000"+anyDisk).wants(0, `^ +4 .* \d+ -> \d+ `, "using Kafka's throttles")
	s.runKilled("change-balance", "")
	s.tm("change status change-balance").wants(0, `^move +done .* \d+ partitions moved`, "^done$").lacks("left out")
	s.awaitAll("the preferred leaders", func(_ string, p cluster.Partition) bool { return p.Leader == p.Replicas[0] })
	s.tm("change plan balance --dir again --sample 0"+anyDisk).wants(0, "nothing to move")
	s.tm("change run again --all").wants(0, "^done$")
	s.awaitNoThrottles("lopsided")
}

func (s *site) awaitNoThrottles(topic string) {
	s.t.Helper()
	from := s.reader()
	testkit.Await(s.t, "the end of the throttles", func(ctx context.Context) error {
		for _, of := range []cluster.Resource{cluster.OfTopic(topic), staged.OfBroker(1), staged.OfBroker(2), staged.OfBroker(3), staged.OfBroker(4)} {
			all, err := from.Settings(ctx, of)
			if err != nil || slices.ContainsFunc(all, func(s cluster.Setting) bool {
				return strings.Contains(s.Name, "replication.throttled") && strings.HasPrefix(s.Source, "DYNAMIC")
			}) {
				return errors.Join(err, fmt.Errorf("%v may have one", of))
			}
		}
		return nil
	})
}

// stopsForOthers throttles a move so much that it stays under way.
func stopsForOthers(s *site) {
	s.placed("slow", []int32{1}, []int32{1})
	s.tm("config set --topic slow min.insync.replicas=1 --yes").wants(0)
	s.until(`min.insync.replicas +1\b`, "config describe --topic slow min.insync.replicas")
	cl := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for range 12 {
		s.must(cl.ProduceSync(s.t.Context(), &kgo.Record{Topic: "slow", Value: make([]byte, 900_000)}).FirstErr())
	}
	s.tm("change plan replicas slow --to 1 --brokers 2 --dir slow --rate 1 --stall 2s "+fast+anyDisk).wants(0, `2 partitions to move, 10 MiB to copy in about \d+ days`)
	s.tm("change run slow --all").wants(2, "no progress for", "slow/0: broker 2 copies from broker 1")
	s.tm("change status slow").wants(2, "the replicas change for slow has stopped").lacks("not reverted")
	s.both("cluster moves").wants(0, `^slow/0 +2 +2 +1 +\S+ MiB +10 MiB +broker 2 copies from broker 1`)
	s.until("all replicas in sync", "cluster describe --check").wants(0, "1 reassignment in progress")
	s.tm("change plan balance --dir busy --sample 0").wants(4, "1 move under way, first that of slow/0")

	s.tm("cluster moves cancel slwo --yes").wants(1, "there is no topic slwo")
	s.tm("cluster moves cancel slow/0 --dry-run").wants(0, "nothing was changed")
	s.tm("cluster moves cancel slow/0").wants(0, "cancelled 1 move")
	s.tm("cluster moves cancel slow/0 --yes").wants(0, "cancelled 0 moves")
	s.tm("change run slow --all --resume again").wants(2, "no progress for")
	s.must(s.reader().Reassign(s.t.Context(), "slow", [][]int32{{3}}))
	s.tm("change run slow --all --resume again").wants(2, `somebody else moves slow/0 to \[3\]`)
	s.tm("change abort slow --why enough").wants(0, "aborted")
	s.awaitNoThrottles("slow")
	_, err := s.adm.DeleteTopic(s.t.Context(), "slow")
	s.must(err)
	s.awaitAll("the end of the topic", func(topic string, _ cluster.Partition) bool { return topic != "slow" })
}

func removesALiveVoter(s *site) {
	s.tm("change plan remove-node 9").wants(4, "there is no node 9")
	s.tm("cluster unregister 3 --yes").wants(4, "broker 3 is running")
	s.tm("change plan remove-node 3 --dir three"+anyDisk).wants(4, "they survive 0", "--fewer-voters")
	s.tm("change plan remove-node 3 --dir three --fewer-voters"+anyDisk).
		wants(0, `^ +3 .* -> 0 .* -> 0 .*leaving`, `voters: \[1 2 3\] -> \[1 2\]`)
	s.placed("before-the-cordon", []int32{3, 1})
	s.runKilled("three", staged.Move)
	s.tm("change status three").wants(0, "broker 3 takes no new replicas")
	testkit.Await(s.t, "the cordon in the controller", func(ctx context.Context) error {
		answers, err := s.adm.ValidateCreateTopics(ctx, 1, 4, nil, "everywhere")
		if err = errors.Join(err, answers.Error()); !errors.Is(err, kerr.InvalidReplicationFactor) {
			return fmt.Errorf("a topic that needs the cordoned broker: %v", err)
		}
		return nil
	})
	s.runKilled("three", staged.Shutdown)
	s.tm("change run three --wait 1ms").wants(3, "stop node 3 now")
	s.nodes[2].Stop()
	s.bootstrap, s.dial = s.address(1), append(s.dial, kgo.SeedBrokers(s.address(1)))
	s.runKilled("three", "")
	s.until("all replicas in sync", "cluster describe --check").wants(0, "voters 1,2,").lacks(`^ +3 .*(broker|controller)`)
}

func removesADeadBroker(s *site, system rig.System) {
	s.placed("only", []int32{4})
	s.kill(4)
	testkit.AwaitBrokers(s.t, s.client(), 2)
	s.until("broker 4 is down", "cluster describe --check").wants(2, "1 partition is offline")
	s.tm("cluster describe").wants(0, "^CRITICAL +Broker 4 is down")
	s.both("change plan remove-node 4"+anyDisk).wants(4, `only/0\n.*its only replica is on broker 4, which is down`, "it needs 3 brokers, and only 2 can hold it")
	s.tm("cluster unregister 4 --yes").wants(4, `broker 4 holds \d+ replicas`)
	_, err := s.adm.DeleteTopic(s.t.Context(), "only")
	s.must(err)
	s.up(4)
	testkit.AwaitBrokers(s.t, s.client(), 3)
	if system == rig.Tidemark {
		s.until("Broker 4 keeps 1 stray log", "cluster describe")
		s.awaitAll("the return of the leaders", func(_ string, p cluster.Partition) bool { return p.Leader == p.Replicas[0] })
	}

	s.kill(4)
	testkit.AwaitBrokers(s.t, s.client(), 2)
	s.until("broker 4 is down", "cluster describe --check")
	for _, topic := range []string{"orders", "meanwhile", offsetsTopic, "__transaction_state"} {
		s.tm("change plan replicas %s --to 2 --dir fewer-%s "+fast+anyDisk, topic, topic).wants(0)
		s.tm("change run fewer-%s --all", topic).wants(0)
	}
	s.tm("change plan remove-node 4" + anyDisk).wants(0)
	s.tm("change run change-remove-node-4 --until unregister").wants(0, "next: unregister")
	s.placed("late", []int32{1, 4}) // a dead broker reports no cordon
	s.tm("change run change-remove-node-4 --all").wants(0, "a wave of 1 partition", "node 4 has no replicas, no vote and no registration")
	s.until("all replicas in sync", "cluster describe --check").wants(0)
	s.tm("cluster unregister 4 --yes").wants(0, "broker 4 is not registered")
}

// TestAControllerAnswersWhenNoBrokerRuns stops two brokers, and unregisters the first on the way.
func TestAControllerAnswersWhenNoBrokerRuns(t *testing.T) {
	t.Parallel()
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := testkit.Start(t, rig.Spec{System: system, Quorum: rig.Dynamic, Nodes: rig.WithRoles(rig.Controller, rig.Broker, rig.Broker), Settings: settingsOf(1)})
		s, controller := newSite(t, c.Nodes[1].Bootstrap()), c.Nodes[0].Node.Addr(rig.ControllerListener)
		s.until(`^ +3 .*broker`, "cluster describe --check").wants(0, `^ +1 +`+controller+` .*active controller`)
		c.Nodes[2].Stop()
		s.until("broker 3 is down", "cluster describe --check").wants(2)
		s.tm("cluster unregister 3").wants(4, "needs confirmation")
		s.tm("cluster unregister 3 --yes").wants(0, "unregistered broker 3")
		s.until(`"outcome": "PASS"`, "cluster describe --check --format json").wants(0)
		s.tm("cluster describe --bootstrap-controller %s", s.bootstrap).wants(1, "a broker listens at")

		c.Nodes[1].Stop()
		s.both("cluster describe --bootstrap-controller %s", controller).wants(3, "metadata quorum: leader 1", "incomplete: could not check brokers, partitions and disks")
		s.bootstrap = controller
		s.tm("cluster describe").wants(3, "metadata quorum: leader 1")
	})
}

func TestDescribeBlamesAWrongAdvertisedAddressAndNotTheVoters(t *testing.T) {
	t.Parallel()
	nobody := fmt.Sprint("127.0.0.1:", testkit.FreePort(t))
	s := newSite(t, testkit.StartServer(t, "", "--set", "advertised.listeners=PLAINTEXT://"+nobody).Bootstrap())
	s.tm("cluster describe").wants(2, nobody, "Set advertised.listeners").lacks("quorum is lost")
}
