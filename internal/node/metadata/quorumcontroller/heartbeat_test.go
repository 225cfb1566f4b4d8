package quorumcontroller

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// twoBrokers returns an active controller with two unfenced brokers that share so many partitions.
func twoBrokers(t *testing.T, f *fakeLog, partitions int32, nowMs func() int64) *Shell {
	t.Helper()
	both := []int32{1, 2}
	records := append(bootstrap(), &recordschema.RegisterBrokerRecord{BrokerID: 1}, &recordschema.RegisterBrokerRecord{BrokerID: 2},
		&recordschema.TopicRecord{Name: "t", TopicID: types.UUID{9}})
	for i := range partitions {
		records = append(records, &recordschema.PartitionRecord{TopicID: types.UUID{9}, PartitionID: i, Replicas: both, ISR: both, Leader: 1})
	}
	state := image.NewState(image.Empty())
	for _, r := range records {
		if err := state.Replay(r); err != nil {
			t.Fatal(err)
		}
	}
	s := New(Options{
		Log: f, Core: testCore(500), NowMs: nowMs,
		AwaitImage: func(context.Context, int64) (*image.Image, error) { return state.Image(0, 1), nil },
	})
	s.Start()
	t.Cleanup(s.Close)
	f.lead(s, 1)
	synctest.Wait()
	return s
}

// beat sends a heartbeat, and returns the controller's state at that moment.
func beat(t *testing.T, s *Shell, broker int32) (im *image.Image) {
	t.Helper()
	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID = broker
	req.BrokerEpoch = 0
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond/2)
	defer cancel()
	_, err := Submit(ctx, s, "heartbeat", func(c *controller.Core, in Input) controller.Result[*kmsg.BrokerHeartbeatResponse] {
		im = c.Image()
		return c.BrokerHeartbeat(controller.BrokerHeartbeatInput{NowMs: in.NowMs, Req: req, NextOffset: in.NextOffset, CommittedOffset: in.CommittedOffset})
	})
	if err != nil {
		t.Fatal(err)
	}
	return im
}

// Heartbeats are answered between the slices of a fencing, and although none of those commits.
func TestFencingHoldsUpNoHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, slice = 5000, 1000
		s := twoBrokers(t, &fakeLog{}, partitions, nil)
		go Submit(t.Context(), s, "fence", func(c *controller.Core, _ Input) controller.Result[bool] { return c.BrokerGone(1, 0) })
		for moved, beats := 0, 0; moved < partitions; beats++ {
			synctest.Wait()
			topic, _ := beat(t, s, 2).Topics.ByName("t")
			before := moved
			for moved < partitions && topic.Partitions[moved].Leader == 2 {
				moved++
			}
			if moved-before > 2*slice || beats > partitions/slice { // a command and the timer may each do one
				t.Fatalf("heartbeat %d found %d leaders moved, and the one before it %d", beats, moved, before)
			}
		}
	})
}

func TestPausedControllerReadsHeartbeatsBeforeItEndsSessions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var pausedMs atomic.Int64
		start := time.Now()
		s := twoBrokers(t, &fakeLog{}, 1, func() int64 { return time.Since(start).Milliseconds() + pausedMs.Load() })
		fenced := func(id int32) bool { b, _ := beat(t, s, 2).Cluster.Broker(id); return b.Fenced }
		pausedMs.Store(60_000)
		time.Sleep(600 * time.Millisecond) // the loop has woken for its no-op
		if fenced(1) {
			t.Fatal("a broker was fenced for the controller's own pause")
		}
		time.Sleep(2 * oversleptMs * time.Millisecond)
		if !fenced(1) || fenced(2) {
			t.Fatalf("later, the silent broker is fenced: %v; the other: %v", fenced(1), fenced(2))
		}
	})
}
