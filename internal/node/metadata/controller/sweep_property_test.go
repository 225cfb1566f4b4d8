package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	twinBrokers    = 4
	twinPartitions = 10
)

// twins are two controllers that get the same commands. One does each at once. The other works in slices, fails
// to append records, and is replaced, also in the middle of a write.
type twins struct {
	t             *rapid.T
	rng           *rand.Rand
	whole, sliced *world
	starts        int
	stopping      map[int32]bool
}

func twinDirs(broker int32) []types.UUID {
	return []types.UUID{id(fmt.Sprint(broker, "a")), id(fmt.Sprint(broker, "b"))}
}

func newTwins(t *rapid.T) *twins {
	tw := &twins{t: t, rng: rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 1)), stopping: map[int32]bool{}}
	elr := tw.chance(2)
	tw.whole, tw.sliced = newWorld(testOptions(9), elr), newWorld(testOptions(9), elr)
	tw.sliced.core.sliceSize = 1 + tw.rng.IntN(3)
	records := recs{&recordschema.TopicRecord{Name: "t", TopicID: id("t")}}
	for name, value := range map[string]string{configMinISR: strconv.Itoa(1 + tw.rng.IntN(3)), configUncleanElection: strconv.FormatBool(tw.chance(4))} {
		records = append(records, &recordschema.ConfigRecord{ResourceType: int8(kmsg.ConfigResourceTypeTopic), ResourceName: "t", Name: name, Value: &value})
	}
	for i := range int32(twinPartitions) {
		on := tw.someBrokers()
		p := &recordschema.PartitionRecord{TopicID: id("t"), PartitionID: i, Replicas: on, ISR: on[:max(1, len(on)-tw.rng.IntN(2))], Leader: on[0], Fsynced: tw.chance(2)}
		for _, b := range on {
			p.Directories = append(p.Directories, twinDirs(b)[tw.rng.IntN(2)])
		}
		records = append(records, p)
	}
	for _, w := range []*world{tw.whole, tw.sliced} {
		for b := int32(1); b <= twinBrokers; b++ {
			w.must(tw.register(b)(w))
			w.must(heartbeatOf(b, func(*kmsg.BrokerHeartbeatRequest) {})(w))
		}
		w.must(records)
	}
	return tw
}

func (tw *twins) chance(n int) bool { return tw.rng.IntN(n) == 0 }

func (tw *twins) someBrokers() (out []int32) {
	for _, i := range tw.rng.Perm(twinBrokers)[:1+tw.rng.IntN(3)] {
		out = append(out, int32(i+1))
	}
	return out
}

func heartbeatOf(broker int32, change func(*kmsg.BrokerHeartbeatRequest)) func(*world) recs {
	return func(w *world) recs {
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = broker, w.epoch(broker), w.next()-1
		change(req)
		return w.core.BrokerHeartbeat(BrokerHeartbeatInput{Req: req, NextOffset: w.next()}).Records
	}
}

// register starts a broker again: after a clean stop, after a crash, or without records that it had fsynced.
func (tw *twins) register(broker int32) func(*world) recs {
	tw.starts++
	incarnation, clean, intact := id(fmt.Sprint("start", tw.starts)), tw.chance(3), tw.chance(2)
	return func(w *world) recs {
		req := kmsg.NewPtrBrokerRegistrationRequest()
		req.Version, req.BrokerID, req.ClusterID, req.IncarnationID, req.LogDirs = 4, broker, "cluster", incarnation, raw(twinDirs(broker))
		if clean {
			req.PreviousBrokerEpoch = w.epoch(broker)
		}
		if intact {
			apis.FlagLogsIntact.Set(&req.UnknownTags)
		}
		for name, r := range SupportedFeatures() {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: name, MinSupportedVersion: r.Min, MaxSupportedVersion: r.Max})
		}
		delete(w.core.contacts, brokerSession{broker, w.epoch(broker)}) // its session is over, whether it is fenced or not
		return w.core.RegisterBroker(RegisterBrokerInput{Req: req, NextOffset: w.next()}).Records
	}
}

// command returns a random one, with its name.
func (tw *twins) command() (string, func(*world) recs) {
	b, partition := int32(1+tw.rng.IntN(twinBrokers)), int32(tw.rng.IntN(twinPartitions))
	switch n := tw.rng.IntN(16); {
	case n < 2:
		delete(tw.stopping, b)
		return fmt.Sprint("register ", b), tw.register(b)
	case n < 6 || tw.stopping[b]:
		return fmt.Sprint("gone ", b), func(w *world) recs { return w.gone(b) }
	case n < 10:
		if tw.sliced.core.sweepOf(b) != nil { // see TestBrokerThatIsBackEndsItsSweep
			tw.sliced.sweepAll()
		}
		return fmt.Sprint("unfence ", b), heartbeatOf(b, func(*kmsg.BrokerHeartbeatRequest) {})
	case n == 10:
		tw.stopping[b] = true
		return fmt.Sprint("stop ", b), heartbeatOf(b, func(r *kmsg.BrokerHeartbeatRequest) { r.WantShutdown = true })
	case n == 11:
		fenced := !tw.whole.core.isActive(b)
		return fmt.Sprint("fail a directory of ", b), heartbeatOf(b, func(r *kmsg.BrokerHeartbeatRequest) {
			r.WantFence, r.OfflineLogDirs = fenced, raw(twinDirs(b)[:1])
		})
	case n == 12:
		var target []int32
		if !tw.chance(3) {
			target = tw.someBrokers()
		}
		return fmt.Sprint("move ", partition, target), func(w *world) recs {
			return w.core.AlterPartitionReassignments(reassignRequest("t", partition, target)).Records
		}
	case n == 13:
		req := &kmsg.ElectLeadersRequest{ElectionType: int8(tw.rng.IntN(2))}
		return fmt.Sprint("elect ", req.ElectionType), func(w *world) recs { return w.core.ElectLeaders(req).Records }
	case n == 14:
		topics := []kmsg.AssignReplicasToDirsRequestDirectoryTopic{{TopicID: id("t"), Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: partition}}}}
		dirs := []kmsg.AssignReplicasToDirsRequestDirectory{{ID: append(twinDirs(b), types.LostDir)[tw.rng.IntN(3)], Topics: topics}}
		return fmt.Sprint("assign ", partition, " on ", b, " to ", idName(dirs[0].ID)), func(w *world) recs {
			return w.core.AssignReplicasToDirs(&kmsg.AssignReplicasToDirsRequest{BrokerID: b, BrokerEpoch: w.epoch(b), Directories: dirs}).Records
		}
	}
	return fmt.Sprint("unregister ", b), func(w *world) recs {
		return w.core.UnregisterBroker(&kmsg.UnregisterBrokerRequest{BrokerID: b}).Records
	}
}

// replace lets a new controller take over, to which the active brokers report.
func (tw *twins) replace() {
	tw.t.Log("new controller")
	w, size := tw.sliced, tw.sliced.core.sliceSize
	w.restart(w.opts)
	w.core.sliceSize = size
	for b := int32(1); b <= twinBrokers; b++ {
		if w.core.isActive(b) {
			w.must(heartbeatOf(b, func(*kmsg.BrokerHeartbeatRequest) {})(w))
		}
	}
}

// elect lets new controllers in both worlds look for missing leaders. An unclean election may be due by now.
func (tw *twins) elect() {
	for len(tw.sliced.core.unelected) > 0 {
		tw.sliced.must(tw.sliced.core.electOn())
	}
	w := tw.whole
	w.restart(w.opts)
	w.core.sweeps = nil
	for b := int32(1); b <= twinBrokers; b++ {
		w.core.progress[b] = &brokerProgress{heard: true, shutdownOffset: -1}
	}
	w.sweepAll()
}

func (tw *twins) step() {
	name, run := tw.command()
	tw.t.Log(name)
	w := tw.sliced
	tw.whole.must(run(tw.whole))
	records, replaced := run(w), false
	switch {
	case tw.chance(4):
		tw.t.Log("not appended")
		records = run(w)
	case tw.chance(4) && len(records) > 1 && !slices.Contains([]string{"move", "elec", "assi"}, name[:4]): // those have one partition each
		cut := tw.rng.IntN(len(records))
		tw.t.Log("cut after", cut)
		w.must(records[:cut])
		tw.replace()
		records, replaced = run(w), true
	}
	if w.must(records); replaced {
		tw.replace()
		tw.elect()
	}
	for range tw.rng.IntN(3) {
		if records := w.core.Tick(0).Records; !tw.chance(4) {
			w.must(records)
		}
	}
	if tw.chance(4) {
		tw.replace()
		tw.elect()
	}
}

// Whatever interrupts or overtakes a sweep, the partitions end as if each command had been done at once.
func TestPropertySlicesChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tw := newTwins(t)
		for range rapid.IntRange(3, 20).Draw(t, "steps") {
			tw.step()
		}
		tw.sliced.sweepAll()
		for i, want := range tw.whole.partitions() {
			if got := tw.sliced.partitions()[i]; formatRecord(got.Record(id("t"), 0)) != formatRecord(want.Record(id("t"), 0)) {
				t.Fatalf("partition %d is\n%s, want\n%s", i, formatRecord(got.Record(id("t"), 0)), formatRecord(want.Record(id("t"), 0)))
			}
		}
	})
}
