package controller

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// idle lets time pass, in which the controller writes a record twice a second, as its shell does.
func (r *room) idle(ms int64, runs func(int32) bool) {
	for range ms / 500 {
		r.pass(500, runs)
		r.must(recs{&recordschema.NoOpRecord{}})
	}
}

func leasingRoom(opts Options) *room {
	r := newRoom(3, opts)
	for _, b := range r.brokers {
		b.asksForLease = true
	}
	return r
}

func TestLeaseOfAHealthyBrokerNeverEnds(t *testing.T) {
	for name, pass := range map[string]func(*room, int64, func(int32) bool){"with no-ops": (*room).idle, "without": (*room).pass} {
		r := leasingRoom(testOptions(9))
		r.pass(stepMs, allBut())
		pass(r, 20_000, func(id int32) bool {
			if b := r.brokers[id-1]; b.leaseEndsMs < r.nowMs+quickMs {
				t.Fatalf("%s: at %d, the lease of broker %d ends at %d", name, r.nowMs, id, b.leaseEndsMs)
			}
			return true
		})
	}
}

// Its successor fences brokers, while it still answers their heartbeats.
func TestControllerWithoutAQuorumExtendsNoLease(t *testing.T) {
	r := leasingRoom(testOptions(9))
	r.idle(5000, allBut())
	r.stuckAt = r.next() - 1
	cutMs := r.nowMs
	r.idle(5000, allBut())
	for _, b := range r.brokers {
		if b.leaseEndsMs >= cutMs+minSilenceMs {
			t.Errorf("the lease of broker %d ends %d ms after the last commit", b.id, b.leaseEndsMs-cutMs)
		}
	}
}

// A broker is fenced only after its lease, and its next lease begins only when it has read that.
func TestPropertyLeaseExcludesFencing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := leasingRoom(testOptions(9))
		b := r.brokers[0]
		b.intervalMs = rapid.SampledFrom([]int64{quickMs, 1000, 2000}).Draw(t, "interval")
		b.promises = rapid.Bool().Draw(t, "promises")
		for range 4 {
			r.idle(rapid.Int64Range(2500, 6000).Draw(t, "calm"), allBut())
			clear(r.fenced)
			r.idle(rapid.Int64Range(0, 12_000).Draw(t, "pause"), allBut(1))
			fencedMs, fenced := r.fenced[1]
			if fenced && fencedMs <= b.leaseEndsMs {
				t.Fatalf("fenced at %d, with a lease until %d", fencedMs, b.leaseEndsMs)
			}
			before := r.next()
			r.send(b)
			if fenced && b.leaseOffset < before {
				t.Fatalf("the lease needs offset %d, but the broker is unfenced at %d", b.leaseOffset, before)
			}
		}
	})
}
