package partition

import (
	"testing"

	"pgregory.net/rapid"
)

// copyUnder copies a log of batches with one offset each, while producers add some every millisecond.
// It returns how long that took.
func copyUnder(t rapid.TB, rate, batchBytes, backlog, writesPerSecond, tripMs int64) (tookMs int64) {
	const startMs = 1 << 40
	var throttle Throttle
	var credit Credit
	throttle.SetRate(startMs, rate)
	for at := int64(0); ; {
		end := backlog + tookMs*writesPerSecond/1000
		if tookMs > 60_000 {
			t.Fatal("the copy does not end")
		}
		credit.Grown(end)
		allowed, holdMs := throttle.Allow(startMs+tookMs, credit.Bytes())
		if allowed > 0 {
			n := min(max(int64(allowed)/batchBytes, 1), end-at)
			throttle.Pay(startMs+tookMs, n*batchBytes-credit.Spend(n, n*batchBytes))
			if at += n; at == end {
				return tookMs
			}
		}
		tookMs += max(holdMs, tripMs)
	}
}

// However fast producers write and however far the leader is, the distance shrinks at the rate, and no faster.
func TestPropertyCopyEndsWhenItsRateSays(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rate := rapid.Int64Range(1<<10, 1<<28).Draw(t, "rate")
		batchBytes := rapid.Int64Range(64, rate/4).Draw(t, "batch")
		backlog := 20 * rate / batchBytes
		writes := rapid.Int64Range(0, 10*rate/batchBytes).Draw(t, "writes")
		tookMs := copyUnder(t, rate, batchBytes, backlog, writes, rapid.Int64Range(1, 30).Draw(t, "round trip"))
		if wantMs := backlog * batchBytes * 1000 / rate; tookMs < wantMs*95/100 || tookMs > wantMs*120/100 {
			t.Fatalf("took %d ms, want %d", tookMs, wantMs)
		}
	})
}

func TestCopyEndsAlthoughABatchIsMoreThanTheRateSavesUp(t *testing.T) {
	if tookMs := copyUnder(t, 1024, 2000, 10, 100, 10); tookMs > 21_000 {
		t.Errorf("took %d ms", tookMs)
	}
}

func TestThrottleOfZeroLetsNothingPassUntilItIsRaised(t *testing.T) {
	var throttle Throttle
	throttle.SetRate(1000, 1<<20)
	throttle.SetRate(2000, 0)
	if bytes, holdMs := throttle.Allow(9000, 0); bytes != 0 || holdMs != maxHoldMs {
		t.Errorf("%d bytes, holds for %d ms", bytes, holdMs)
	}
	throttle.SetRate(9000, 1<<62)
	if bytes, _ := throttle.Allow(9001, 0); bytes <= 0 {
		t.Errorf("%d bytes", bytes)
	}
}
