package scheduler

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

var someTime = time.Unix(1e9, 0)

func drawDuration(t *rapid.T, name string, least, most time.Duration) time.Duration {
	return time.Duration(rapid.Int64Range(int64(least), int64(most)).Draw(t, name))
}

func TestPropertyTheWindowIsBoundedAndLeavesNoStepWaitingOnAnIdleDisk(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, now := &window{rate: firstRate}, someTime
		var inFlight []*step
		waiting := 0
		pick := func(t *rapid.T) int {
			if len(inFlight) == 0 {
				t.Skip("no step is in flight")
			}
			return rapid.IntRange(0, len(inFlight)-1).Draw(t, "step")
		}
		t.Repeat(map[string]func(*rapid.T){
			"ask": func(t *rapid.T) {
				d := rapid.SampledFrom([]direction{writing, reading}).Draw(t, "direction")
				w.enqueue(&step{sizeBytes: rapid.Int64Range(1, 64<<20).Draw(t, "size"), direction: d}, d == writing && rapid.Bool().Draw(t, "awaited"))
				waiting++
			},
			"end": func(t *rapid.T) {
				i := pick(t)
				w.end(now, inFlight[i], rapid.Int64Range(0, inFlight[i].sizeBytes).Draw(t, "moved"), &flush{})
				inFlight = slices.Delete(inFlight, i, i+1)
			},
			"lapse": func(t *rapid.T) { inFlight[pick(t)].leave() },
			"fsync": func(t *rapid.T) { w.reads.noteFsync(now, now.Add(-drawDuration(t, "took", 0, time.Second)), 0) },
			"wait": func(t *rapid.T) {
				now, w.isWanted = now.Add(drawDuration(t, "pause", 0, time.Second)), rapid.Bool().Draw(t, "wanted")
			},
			"": func(t *rapid.T) {
				w.users = int64(waiting + len(inFlight))
				for st := w.admit(now); st != nil; st = w.admit(now) {
					st.began = now
					inFlight = append(inFlight, st)
					waiting--
				}
				var placedBytes int64
				for _, st := range inFlight {
					if st.place != nil {
						placedBytes += st.sizeBytes
					}
				}
				if placedBytes != w.inFlightBytes+w.reads.inFlightBytes || w.inFlightBytes > 2*maxWindowBytes || w.reads.inFlightBytes > maxWindowBytes {
					t.Fatalf("%d bytes have a place; the window counts %d, and %d beside it", placedBytes, w.inFlightBytes, w.reads.inFlightBytes)
				}
				if waiting > 0 && w.inFlightBytes == 0 {
					t.Fatalf("%d steps wait for an empty window", waiting)
				}
			},
		})
	})
}

func TestPropertyReadsAreThrottledOnlyWhileFsyncsAreDelayed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a readAllowance
		now, usual := someTime, drawDuration(t, "usual", 50*time.Microsecond, 50*time.Millisecond)
		fsyncs := func(least, most time.Duration) {
			for range 10 {
				now = now.Add(drawDuration(t, "pause", judgeEvery, wantedFor-1))
				a.grant(2*maxWindowBytes, 1)
				a.noteFsync(now, now.Add(-drawDuration(t, "took", least, most)), 0)
			}
		}
		fsyncs(usual, usual)
		a.steps = 1
		for range 3 {
			if rapid.Bool().Draw(t, "delayed") {
				if fsyncs(3*usual+2*toleratedDelay, time.Second); a.limitBytes != 0 {
					t.Fatalf("%d bytes may bypass the window, although fsyncs are delayed", a.limitBytes)
				}
				continue
			}
			for range 2 {
				fsyncs(usual/2, usual)
			}
			if a.limitBytes != maxWindowBytes {
				t.Fatalf("only %d bytes may bypass the window, although no fsync is delayed", a.limitBytes)
			}
		}
	})
}

func TestSingleSlowFsyncsDoNotThrottleReads(t *testing.T) {
	a := readAllowance{baseline: time.Millisecond, steps: 1}
	for i := range 20 {
		now := someTime.Add(time.Duration(i) * time.Second)
		a.grant(2*maxWindowBytes, 1)
		a.noteFsync(now, now.Add(-time.Millisecond-time.Duration(i%2)*20*time.Millisecond), 0)
	}
	if a.limitBytes != maxWindowBytes {
		t.Errorf("only %d bytes may bypass the window", a.limitBytes)
	}
}

func TestPropertyTheRateFollowsTheDiskWhicheverCallWrites(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, now := &window{rate: firstRate}, someTime
		bytesPerSecond := rapid.Int64Range(1<<20, 1<<30).Draw(t, "rate")
		stepPercent := time.Duration(rapid.SampledFrom([]int{0, 50, 100}).Draw(t, "share of the steps"))
		for now.Sub(someTime) < time.Minute {
			takes := drawDuration(t, "flush", 2*calmWindow, 5*time.Second)
			var f flush
			st := &step{admittedAt: now, began: now}
			now = now.Add(takes * stepPercent / 100)
			w.end(now, st, int64(takes.Seconds()*float64(bytesPerSecond)), &f)
			began := now
			now = st.began.Add(takes)
			w.endFlush(now, began, f, 0)
			if most := max(float64(firstRate), float64(bytesPerSecond)); float64(w.rate) > most*1.001 {
				t.Fatalf("the rate has risen to %.0f", w.rate)
			}
		}
		if ratio := float64(w.rate) / float64(bytesPerSecond); ratio < 0.95 || ratio > 1.05 {
			t.Fatalf("the rate is %.2f times that of the disk", ratio)
		}
	})
}

func TestPropertyAnExcessHoldsBackTheLargestTailAndNoSmallerOneLonger(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		tails := slices.Sorted(slices.Values(rapid.SliceOfN(rapid.Int64Range(0, 1<<30), 1, 50).Draw(t, "tails")))
		var sum tailSum
		for _, tailBytes := range tails {
			sum.add(tailBytes)
		}
		b := backlog{limitBytes: backlogLimit(writeRate(rapid.Float64Range(0, 1e30).Draw(t, "rate"))), usualTailBytes: sum.usualBytes()}
		b.excessBytes = sum.sizeBytes - b.limitBytes
		var pauses []time.Duration
		for _, tailBytes := range tails {
			pauses = append(pauses, b.overdue(tailBytes))
		}
		isHeld := slices.Max(pauses) > 0
		if b.limitBytes < minBacklogBytes || b.limitBytes > maxBacklogBytes || !slices.IsSorted(pauses) || b.excessBytes <= 0 && isHeld || b.excessBytes > 1 && !isHeld {
			t.Fatalf("%+v holds back for %v", b, pauses)
		}
	})
}
