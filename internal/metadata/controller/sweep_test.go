package controller

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/recordschema"
)

// crowded returns three active brokers with so many partitions, each with a replica on all of them.
func crowded(partitions int32, elr bool) *world {
	w := newWorld(testOptions(9), elr)
	for b := int32(1); b <= 3; b++ {
		w.must(recs{&recordschema.RegisterBrokerRecord{BrokerID: b, BrokerEpoch: w.next()}})
	}
	w.must(recs{&recordschema.TopicRecord{Name: "t", TopicID: id("t")}})
	for i := range partitions {
		on := []int32{1 + i%3, 1 + (i+1)%3, 1 + (i+2)%3}
		w.must(recs{&recordschema.PartitionRecord{TopicID: id("t"), PartitionID: i, Replicas: on, ISR: on, Leader: on[0]}})
	}
	return w
}

func (w *world) gone(b int32) recs { return w.core.BrokerGone(b, w.epoch(b)).Records }

func (w *world) sweepAll() {
	for w.core.Sweeping() {
		w.must(w.core.Tick(w.nowMs).Records)
	}
}

func (w *world) partitions() []*image.Partition {
	topic, _ := w.core.Image().Topics.ByName("t")
	return topic.Partitions
}

// No step holds up the heartbeats for longer than one slice takes, however many partitions a broker has.
func TestFencingWorksInSlicesAndMovesLeadersFirst(t *testing.T) {
	const partitions = 4 * partitionsPerSlice
	w := crowded(partitions, true)
	changed := 0
	for records := w.gone(1); len(records) > 0; records = w.core.Tick(w.nowMs).Records {
		e := w.core.Events(records)
		if e.Partitions > partitionsPerSlice {
			t.Fatalf("one step changes %d partitions", e.Partitions)
		}
		if w.core.index.hasLeaderships(1) && e.Elected[2] != e.Partitions {
			t.Fatalf("%d of %d changes move a leader, and there are more to move", e.Elected[2], e.Partitions)
		}
		changed += e.Partitions
		w.must(records)
	}
	if changed != partitions || w.core.index.isr[1] != nil || w.core.Sweeping() {
		t.Errorf("%d of %d partitions were changed; sweeping: %v", changed, partitions, w.core.Sweeping())
	}
}

func TestControlledShutdownWaitsForTheWholeSweep(t *testing.T) {
	w := crowded(30, true)
	w.core.sliceSize = 4
	mayStop := func() bool {
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID, req.BrokerEpoch, req.WantShutdown = 1, w.epoch(1), true
		r := w.core.BrokerHeartbeat(BrokerHeartbeatInput{Req: req, NextOffset: w.next()})
		w.must(r.Records)
		return r.Response.ShouldShutdown
	}
	for range 10 {
		if mayStop() {
			t.Fatal("it may stop while it is in ISRs")
		}
		w.beat(t, 2)
		w.beat(t, 3)
	}
	if w.sweepAll(); mayStop() {
		t.Fatal("it may stop before the others have read the last slice")
	}
	w.beat(t, 2)
	if w.beat(t, 3); !mayStop() {
		t.Fatal("it may not stop")
	}
}

// Slices end in the same ISRs and ELRs as one command would, although brokers fail in between, and records
// cannot be appended.
func TestPropertySlicesChangeNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		elr := rapid.Bool().Draw(t, "ELR")
		whole, sliced := crowded(12, elr), crowded(12, elr)
		sliced.core.sliceSize = rapid.IntRange(1, 5).Draw(t, "slice")
		order := rapid.Permutation([]int32{1, 2, 3}).Draw(t, "order")[:rapid.IntRange(1, 3).Draw(t, "failures")]
		for _, b := range order {
			whole.must(whole.gone(b))
			sliced.gone(b) // not appended
			sliced.must(sliced.gone(b))
			for _, appended := range rapid.SliceOfN(rapid.Bool(), 0, 8).Draw(t, "ticks") {
				if records := sliced.core.Tick(0).Records; appended {
					sliced.must(records)
				}
			}
		}
		sliced.sweepAll()
		for i, want := range whole.partitions() {
			if got := sliced.partitions()[i]; got.Leader != want.Leader || !slices.Equal(got.ISR, want.ISR) || !slices.Equal(got.ELR, want.ELR) {
				t.Fatalf("partition %d is %+v, want %+v", i, *got, *want)
			}
		}
	})
}

func TestNextControllerFinishesASweep(t *testing.T) {
	w := crowded(30, true)
	w.core.sliceSize = 4
	w.must(w.gone(1))
	w.restart(w.opts)
	if w.core.NextTickMs() > w.nowMs {
		t.Error("the new controller has nothing to do")
	}
	if w.sweepAll(); w.core.index.isr[1] != nil {
		t.Error("the broker is still in ISRs")
	}
}

// An older voter would not finish a sweep if it took over.
func TestFencingIsOneStepWhileAVoterIsOlder(t *testing.T) {
	for newest, sliced := range map[int16]bool{OldestMetadataVersion: false, MetadataVersion: true} {
		w := crowded(30, true)
		w.core.sliceSize = 4
		w.core.SetQuorum([]int32{8, 9}, 1)
		w.must(recs{&recordschema.RegisterControllerRecord{ControllerID: 8, Features: []recordschema.NodeFeature{
			{Name: image.FeatureMetadataVersion, MinSupportedVersion: OldestMetadataVersion, MaxSupportedVersion: newest},
		}}})
		w.must(w.gone(1))
		if left := w.core.index.isr[1] != nil; left != sliced {
			t.Errorf("beside a voter that knows metadata.version %d, partitions are left for later: %v", newest, left)
		}
	}
}

func TestBrokerThatIsBackEndsItsSweep(t *testing.T) {
	w := crowded(30, true)
	w.core.sliceSize = 4
	w.must(w.gone(1))
	w.beat(t, 1)
	if w.sweepAll(); w.core.index.isr[1].Len() != 26 {
		t.Errorf("it is in %d ISRs, want all but those of the first slice", w.core.index.isr[1].Len())
	}
}
