package volume

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func drawLimits(rng *rand.Rand) Limits {
	return Limits{
		OpsPerSecond:   rng.Int64N(4) * 500,
		BytesPerSecond: rng.Int64N(4) * (20 << 20),
		Delay:          time.Duration(rng.IntN(3)) * time.Millisecond,
	}
}

// earliest returns the first moment at which the last of ops may end, if the limits hold since begin. The operations
// from any one on cannot have begun before that one arrived, less the burst.
func earliest(l Limits, begin time.Duration, ops []operation, arrivals []time.Duration) time.Duration {
	at := arrivals[len(ops)-1]
	var forOps, forBytes time.Duration
	for i := len(ops) - 1; i >= 0; i-- {
		forOps += cost(1, l.OpsPerSecond)
		forBytes += cost(ops[i].bytes, l.BytesPerSecond)
		at = max(at, max(begin, arrivals[i]-burst)+max(forOps, forBytes))
	}
	return at + l.Delay
}

// TestQueueEndsEachOperationInOrderAndAsEarlyAsItsLimitsAllow also changes the limits while operations wait.
func TestQueueEndsEachOperationInOrderAndAsEarlyAsItsLimitsAllow(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var (
		q          queue
		limits     Limits
		now, begin time.Duration
		ops        []operation // those that waited at begin, and all later ones
		arrivals   []time.Duration
		ended      int
	)
	for id := range uint64(20_000) {
		if rng.IntN(500) == 0 {
			limits, begin = drawLimits(rng), now
			q.set(now, limits)
			ops, arrivals, ended = ops[ended:], arrivals[ended:], 0
			for i := range arrivals {
				arrivals[i] = now
			}
		}
		if !q.full() {
			op := operation{id: id, bytes: 512 << rng.IntN(10)}
			q.add(now, op)
			ops, arrivals = append(ops, op), append(arrivals, now)
		}
		now += time.Duration(rng.Int64N(int64(time.Millisecond)))
		if rng.IntN(300) == 0 {
			now += time.Second
		}
		for ; ended < len(ops); ended++ {
			want := earliest(limits, begin, ops[:ended+1], arrivals)
			due, waits := q.next()
			op, taken := q.take(now)
			if !waits || due != want || taken != (want <= now) || taken && op.id != ops[ended].id {
				t.Fatalf("%+v at %v: operation %d must end at %v, but %d is due at %v, taken: %v", limits, now, ops[ended].id, want, op.id, due, taken)
			}
			if !taken {
				break
			}
		}
	}
}

func TestCostIsRoundedUp(t *testing.T) {
	if got := cost(1, 3000); got != 333_334 {
		t.Errorf("one of 3,000 operations a second takes %v", got)
	}
}

func FuzzParseRequest(f *testing.F) {
	write := make([]byte, requestHeadBytes+transferBytes+1)
	native.PutUint32(write[4:], opWrite)
	native.PutUint32(write[requestHeadBytes+16:], 1)
	f.Add(write)
	f.Add(write[:requestHeadBytes])
	f.Fuzz(func(t *testing.T, b []byte) {
		const size = 4096
		r, err := parseRequest(b, size)
		if err == nil && (r.offset < 0 || r.offset+r.bytes > size || r.write && int64(len(r.data)) != r.bytes) {
			t.Errorf("%+v was taken for a file of %d bytes", r, size)
		}
	})
}
