package scheduler

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

const defaultBatchBytes = 16 << 10

// ackedLog tells a producer when its appends are durable.
type ackedLog struct {
	*fakeLog
	acks chan struct{}
}

func (l ackedLog) OnDurable() {
	l.fakeLog.OnDurable()
	select {
	case l.acks <- struct{}{}:
	default:
	}
}

// pipeline keeps five default batches in flight to a new log, whose fsync takes three I/Os.
func (ld *load) pipeline() *fakeLog {
	l := ackedLog{ld.newLog(2 * ld.volume.latency), make(chan struct{}, 1)}
	l.entry.Log = l
	ld.running.Go(func() {
		l.append(5*defaultBatchBytes, Awaited)
		for sentBytes := int64(5 * defaultBatchBytes); ld.goesOn(); sentBytes += defaultBatchBytes {
			for sentBytes-l.counts().told >= 5*defaultBatchBytes {
				<-l.acks
			}
			time.Sleep(40 * time.Microsecond)
			l.append(defaultBatchBytes, Awaited)
		}
	})
	return l.fakeLog
}

func (d *disk) isBetweenRounds() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return !d.inRound
}

func TestAPipeliningProducerNeedsOneFsyncForAllItsRequests(t *testing.T) {
	for _, v := range []*volume{gp3(), {bytesPerSecond: 1 << 30, latency: 20 * time.Millisecond}} {
		synctest.Test(t, func(t *testing.T) {
			ld := newLoad(t, v, 200*v.latency)
			l := ld.pipeline()
			ld.quietP99()
			got := l.counts()
			if perRound := float64(got.told) / defaultBatchBytes / float64(got.journaled); got.syncs > 0 || perRound < 4.5 {
				t.Errorf("with fsyncs of %v, a round has %.1f of 5 requests, and the segment had %d fsyncs", v.latency, perRound, got.syncs)
			}
		})
	}
}

func TestProducersThatSaturateTheDiskAreWrittenOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ld := newLoad(t, gp3(), time.Second)
		ld.gate.window.costs[writing].note(ld.volume.bytesPerSecond, minWindowBytes, time.Second)
		var logs []*fakeLog
		for range 16 {
			logs = append(logs, ld.pipeline())
		}
		ld.running.Wait()
		for _, l := range logs {
			if got := l.counts(); got.journaled > 10 { // only until the average has risen
				t.Errorf("%d tails went to the journal, and %d to the segment", got.journaled, got.syncs)
			}
		}
	})
}

func TestRoundsRarelyLingerForIndependentRequests(t *testing.T) {
	for _, interval := range []time.Duration{50 * time.Microsecond, 200 * time.Microsecond, time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			const appends = 2000
			d := newLoad(t, gp3(), 0)
			l, random, lingered := d.newLog(0), rand.New(rand.NewPCG(1, 2)), 0
			for range appends {
				l.append(100, Awaited)
				synctest.Wait()
				if d.isBetweenRounds() {
					lingered++
				}
				time.Sleep(time.Duration(random.ExpFloat64() * float64(interval)))
			}
			if lingered > appends/50 {
				t.Errorf("with one request every %v, %d of %d waited beside an idle disk", interval, lingered, appends)
			}
		})
	}
}

func TestALingeringRoundBeginsWithoutTheMissingRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ld := newLoad(t, gp3(), 0)
		l := ackedLog{ld.newLog(0), make(chan struct{}, 1)}
		l.entry.Log = l
		for sent, lingers := 0, false; !lingers; sent++ {
			if sent == 100 {
				t.Fatal("no round lingers")
			}
			for l.TailBytes() == 5 {
				<-l.acks
			}
			l.append(1, Awaited)
			pass(10 * time.Microsecond)
			lingers = ld.isBetweenRounds()
		}
		pass(3 * ld.volume.latency)
		if l.TailBytes() > 0 {
			t.Error("the last request is not durable")
		}
	})
}

func TestARoundLingersAboutAsLongAsTheLastOneTookUnlessThatStalled(t *testing.T) {
	const quickest = time.Millisecond
	for took, want := range map[time.Duration]time.Duration{quickest * 3 / 2: quickest * 3 / 2, time.Second: 2 * quickest} {
		var d demand
		now := time.Unix(10, 0)
		d.commit(now.Add(-took), now, 5, quickest)
		d.arrive(now, 100)
		if until, _ := d.lingersUntil(); until.Sub(now) != want*7/8 {
			t.Errorf("after a round of %v, the next may linger for %v, want %v", took, until.Sub(now), want*7/8)
		}
	}
}

func TestOnePauseOfTheClientDoesNotSplitLaterRounds(t *testing.T) {
	const fsync, gap = time.Millisecond, 50 * time.Microsecond
	for pausesBefore := range 5 {
		var d demand
		now := time.Unix(10, 0)
		for burst := range 20 {
			paused := burst == 15
			for request := range 5 {
				if now = now.Add(gap); paused && request == pausesBefore {
					now = now.Add(10 * fsync)
				}
				d.arrive(now, defaultBatchBytes)
				until, lingers := d.lingersUntil()
				if want := request < 4; burst > 10 && (!paused || pausesBefore == 0) && (lingers && until.After(now)) != want {
					t.Fatalf("pause before request %d: lingering after request %d of burst %d is %t", pausesBefore, request, burst, !want)
				}
			}
			requests := d.take()
			now = now.Add(fsync)
			d.commit(now.Add(-fsync), now, requests, fsync)
		}
	}
}

func TestASingleRequestLongAfterABurstDoesNotLinger(t *testing.T) {
	const fsync = 20 * time.Millisecond
	var d demand
	now := time.Unix(10, 0)
	round := func(requests int) (lingered bool) {
		for range requests {
			now = now.Add(50 * time.Microsecond)
			d.arrive(now, defaultBatchBytes)
			until, lingers := d.lingersUntil()
			lingered = lingered || lingers && until.After(now)
		}
		now = now.Add(fsync)
		d.commit(now.Add(-fsync), now, d.take(), fsync)
		return lingered
	}
	for range 10 {
		round(5)
	}
	if !round(5) {
		t.Fatal("the rounds of the burst do not linger")
	}
	now = now.Add(300 * time.Millisecond)
	for i := range 3 {
		if round(1) {
			t.Errorf("single request %d waits for a producer that has stopped", i)
		}
	}
}

func TestPropertyARoundLingersAtMostOneFsync(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var d demand
		now := time.Unix(1, 0)
		latency := time.Duration(rapid.IntRange(0, 20_000).Draw(t, "latency")) * time.Microsecond
		arrive := func() {
			for range rapid.IntRange(0, 5).Draw(t, "requests") {
				now = now.Add(time.Duration(rapid.IntRange(0, 500).Draw(t, "gap")) * time.Microsecond)
				d.arrive(now, 100)
			}
		}
		for range 50 {
			arrive()
			requests := d.take()
			arrive()
			now = now.Add(latency)
			d.commit(now.Add(-latency), now, requests, latency)
			arrive()
			if until, ok := d.lingersUntil(); ok && (until.Sub(now) > latency || d.expected() > requests) {
				t.Fatalf("after %d responses, it waits %v for %d requests", requests, until.Sub(now), d.expected())
			}
		}
	})
}
