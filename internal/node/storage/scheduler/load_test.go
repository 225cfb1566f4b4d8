package scheduler

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// medianLoad samples the load once per second until it ends.
func (ld *load) medianLoad() (waited, throttling, work time.Duration) {
	var samples [3][]time.Duration
	for ld.goesOn() {
		time.Sleep(time.Second)
		waited, throttling, work = ld.TakeLoad()
		for i, d := range []time.Duration{waited, throttling, work} {
			samples[i] = append(samples[i], d)
		}
	}
	ld.running.Wait()
	median := func(s []time.Duration) time.Duration { return slices.Sorted(slices.Values(s))[len(s)/2] }
	return median(samples[0]), median(samples[1]), median(samples[2])
}

func weakVolume() *volume { return &volume{bytesPerSecond: 20 << 20, latency: time.Millisecond} }

func TestTheLoadShowsABacklogThatThrottlesUnlessNobodyWaitsForIt(t *testing.T) {
	for _, delay := range []time.Duration{Awaited, MaxDelay, CatchingUp} {
		synctest.Test(t, func(t *testing.T) {
			ld := newLoad(t, weakVolume(), time.Minute)
			ld.flood(6, delay)
			if _, throttling, work := ld.medianLoad(); throttling > time.Second != (delay != CatchingUp) || work < time.Second/2 {
				t.Errorf("with the delay %v, the backlog throttles at %v, and each second brings %v of work", delay, throttling, work)
			}
		})
	}
}

// Producers with few requests in flight never fill the backlog, and the steps keep each fsync short.
func TestTheLoadShowsHowLongAcknowledgementsWaitForBandwidth(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ld := newLoad(t, weakVolume(), time.Minute)
		for _, l := range ld.newLogs(6, ld.volume.latency) {
			ld.running.Go(func() {
				for ld.goesOn() {
					for l.append(3<<20, Awaited); l.TailBytes() > 0; {
						time.Sleep(10 * time.Millisecond)
					}
				}
			})
		}
		if waited, throttling, _ := ld.medianLoad(); waited < 500*time.Millisecond || throttling > 0 {
			t.Errorf("records wait for %v, and the backlog throttles at %v", waited, throttling)
		}
	})
}

func TestABacklogIsTimedByWhatTheDiskHasJustTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ld := newLoad(t, gp3(), time.Second)
		ld.tails.limitBytes.Store(1000) // as after a time in which the disk was slow
		ld.TakeLoad()
		l := ld.newLog(ld.volume.latency)
		for ld.goesOn() {
			time.Sleep(20 * time.Millisecond)
			l.append(2000, Awaited)
		}
		if _, throttling, _ := ld.TakeLoad(); throttling > 100*time.Millisecond {
			t.Errorf("one append of 50 per second counts as a backlog of %v", throttling)
		}
		time.Sleep(time.Second)
	})
}
