package scheduler

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// volume serves requests in the order of their arrival, at a rate, and adds a latency to each.
type volume struct {
	bytesPerSecond int64
	latency        time.Duration
	// ignoresSteps leaves all writing to the fsync, as overlayfs does.
	ignoresSteps bool

	mu         sync.Mutex
	freeAt     time.Time
	movedBytes int64
	longest    time.Duration
}

func gp3() *volume { return &volume{bytesPerSecond: 125 << 20, latency: time.Millisecond} }

func (v *volume) transfer(sizeBytes int64) {
	v.mu.Lock()
	now := time.Now()
	if v.freeAt.Before(now) {
		v.freeAt = now
	}
	v.freeAt = v.freeAt.Add(time.Duration(sizeBytes) * time.Second / time.Duration(v.bytesPerSecond))
	takes := v.freeAt.Sub(now) + v.latency
	v.movedBytes += sizeBytes
	v.longest = max(v.longest, takes)
	v.mu.Unlock()
	time.Sleep(takes)
}

// usage returns the share of its rate that the volume has delivered in a time, and its longest request.
func (v *volume) usage(in time.Duration) (share float64, longest time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return float64(v.movedBytes) / in.Seconds() / float64(v.bytesPerSecond), v.longest
}

// load runs writers and readers on a volume until a deadline.
type load struct {
	*disk
	until   time.Time
	running sync.WaitGroup
}

func newLoad(t *testing.T, v *volume, lasts time.Duration) *load {
	files := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Sync {
			v.transfer(4096)
		}
		return nil
	}})
	d := newDisk(t, files)
	d.volume = v
	return &load{disk: d, until: time.Now().Add(lasts)}
}

func (ld *load) goesOn() bool { return time.Now().Before(ld.until) }

// flood appends at three times the volume's rate, as far as the scheduler allows. It returns the largest backlog.
func (ld *load) flood(logs int, delay time.Duration) (largestBytes *int64) {
	const batchBytes = 512 << 10
	all := ld.newLogs(logs, ld.volume.latency)
	largestBytes = new(int64)
	ld.running.Go(func() {
		for i := 0; ld.goesOn(); i++ {
			l := all[i%logs]
			l.append(batchBytes, delay)
			var backlogBytes int64
			for _, each := range all {
				backlogBytes += each.TailBytes()
			}
			*largestBytes = max(*largestBytes, backlogBytes)
			time.Sleep(max(ld.HoldBack(&l.entry, delay == CatchingUp), batchBytes*time.Second/time.Duration(3*ld.volume.bytesPerSecond)))
		}
	})
	return largestBytes
}

// quietP99 writes small records to a strict log until the load ends.
func (ld *load) quietP99() time.Duration {
	l := ld.newLog(ld.volume.latency)
	var times []time.Duration
	for ld.goesOn() {
		began := time.Now()
		l.append(100, Awaited)
		if pause := ld.HoldBack(&l.entry, false); pause > 0 {
			ld.t.Errorf("a quiet log is held back for %v", pause)
		}
		for l.TailBytes() > 0 {
			time.Sleep(ld.volume.latency / 2)
		}
		times = append(times, time.Since(began))
		time.Sleep(37 * time.Millisecond)
	}
	ld.running.Wait()
	slices.Sort(times)
	return times[len(times)*99/100]
}

func TestOverloadSlowsTheWritersAndNobodyElse(t *testing.T) {
	testkit.WithoutRace(t, "it makes half a million steps")
	const lasts = time.Minute
	delays := map[string]time.Duration{"strict": Awaited, "replicated": MaxDelay, "relaxed": AtCheckpoint, "catching up": CatchingUp}
	for name, delay := range delays {
		for _, logs := range []int{1, 3, 40} {
			synctest.Test(t, func(t *testing.T) {
				v := gp3()
				ld := newLoad(t, v, lasts)
				largestBytes := ld.flood(logs, delay)
				p99 := ld.quietP99()
				share, longest := v.usage(lasts)
				if p99 > calmWindow || longest > time.Second {
					t.Errorf("%s, %d logs: the p99 of a quiet log is %v, and the longest call took %v", name, logs, p99, longest)
				}
				if *largestBytes > 6*v.bytesPerSecond {
					t.Errorf("%s, %d logs: the backlog has reached %d MiB", name, logs, *largestBytes>>20)
				}
				if least := map[bool]float64{true: 0.55, false: 0.9}[logs == 1]; share < least {
					t.Errorf("%s, %d logs: the writers get %.2f of the volume", name, logs, share)
				}
			})
		}
	}
}

// The window must follow the latency. Otherwise a distant disk would be left with one small step at a time.
func TestADistantDiskKeepsItsRate(t *testing.T) {
	for _, latency := range []time.Duration{10 * time.Millisecond, 40 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			v := &volume{bytesPerSecond: 60 << 20, latency: latency}
			ld := newLoad(t, v, time.Minute)
			ld.flood(8, MaxDelay)
			ld.quietP99()
			if share, _ := v.usage(time.Minute); share < 0.75 {
				t.Errorf("with a latency of %v the writers get %.2f of the disk", latency, share)
			}
		})
	}
}

func TestABurstBelowTheLimitHoldsNobodyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ld := newLoad(t, gp3(), 0)
		l := ld.newLog(time.Millisecond)
		for range 3 {
			for range 150 {
				l.append(1<<20, MaxDelay)
				if pause := ld.HoldBack(&l.entry, false); pause > 0 {
					t.Fatalf("held back for %v with a tail of %d MiB", pause, l.TailBytes()>>20)
				}
			}
			time.Sleep(5 * time.Second)
		}
	})
}

// A truncation or a deletion takes a tail away without any fsync.
func TestATailThatIsGoneHoldsNobodyBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, vfs.NewMem())
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		gone, other := d.newLog(0), d.newLog(0)
		gone.append(200<<20, MaxDelay)
		other.append(200<<20, MaxDelay)
		if d.HoldBack(&other.entry, false) == 0 {
			t.Fatal("nobody is held back above the limit")
		}
		gone.end = 0
		time.Sleep(recountAfter)
		if pause := d.HoldBack(&other.entry, false); pause > 0 {
			t.Errorf("held back for %v by a log that has no tail", pause)
		}
	})
}

// coldFile has nothing in the page cache but what was prefetched.
type coldFile struct {
	volume    *volume
	cachedEnd int64
}

func (f *coldFile) FirstUncached(from, to int64) int64 { return min(max(from, f.cachedEnd), to) }

func (f *coldFile) Prefetch(from, to int64) {
	f.volume.transfer(to - from)
	f.cachedEnd = to
}

func (ld *load) readOldRecords(from *volume, readers int) []*coldFile {
	files := make([]*coldFile, readers)
	for i := range files {
		f := &coldFile{volume: from}
		files[i] = f
		ld.running.Go(func() {
			for ld.goesOn() {
				ld.Prefetch(f, f.cachedEnd, f.cachedEnd+1<<20)
			}
		})
	}
	return files
}

func TestReadersOfOldRecordsLeaveTheDiskToAnFsync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lasts = 2 * time.Minute // a window that feeds on its own queue grows slowly
		v := gp3()
		ld := newLoad(t, v, lasts)
		ld.readOldRecords(v, 10)
		p99 := ld.quietP99()
		if share, _ := v.usage(lasts); p99 > 8*wantedWindow || share < 0.9 {
			t.Errorf("the p99 of a write is %v, and the readers get %.2f of the volume", p99, share)
		}
	})
}

// A disk array with a write cache: its reads are slow, and no fsync waits for them.
func TestReadsThatDelayNoFsyncAreNotThrottled(t *testing.T) {
	for _, writeEvery := range []time.Duration{time.Second, 10 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			const lasts = 5 * time.Second
			platters := &volume{bytesPerSecond: 200 << 20, latency: 8 * time.Millisecond}
			ld := newLoad(t, &volume{bytesPerSecond: 1 << 30, latency: 200 * time.Microsecond}, lasts)
			ld.readOldRecords(platters, 8)
			for l := ld.newLog(0); ld.goesOn(); time.Sleep(writeEvery) {
				l.append(100, Awaited)
			}
			ld.running.Wait()
			if share, _ := platters.usage(lasts); share < 0.8 {
				t.Errorf("beside a write each %v, the readers get %.2f of the disk", writeEvery, share)
			}
		})
	}
}

// A follower that catches up is such a reader.
func TestReadsThatDelayFsyncsAtMostTripleTheirP99(t *testing.T) {
	for _, latency := range []time.Duration{time.Millisecond, 5 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			v := &volume{bytesPerSecond: 125 << 20, latency: latency}
			ld := newLoad(t, v, 10*time.Second)
			alone := ld.quietP99()
			ld.until = time.Now().Add(time.Minute)
			ld.readOldRecords(v, 10)
			if beside := ld.quietP99(); beside > 3*alone {
				t.Errorf("the p99 of a write is %v alone, and %v beside the readers", alone, beside)
			}
		})
	}
}

func TestWritersAreHeldBackWhereOnlyTheFsyncWrites(t *testing.T) {
	const lasts = time.Minute
	for _, delay := range []time.Duration{MaxDelay, AtCheckpoint, CatchingUp} {
		for _, logs := range []int{1, 3, 40} {
			synctest.Test(t, func(t *testing.T) {
				v := gp3()
				v.ignoresSteps = true
				ld := newLoad(t, v, lasts)
				largestBytes := ld.flood(logs, delay)
				ld.running.Wait()
				share, _ := v.usage(lasts)
				if *largestBytes > 6*v.bytesPerSecond || share < 0.8 {
					t.Errorf("delay %v, %d logs: the backlog has reached %d MiB, and the writers get %.2f of the volume", delay, logs, *largestBytes>>20, share)
				}
			})
		}
	}
}

func TestAwaitedStepsGoFirstAndNoOtherStarves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const lasts = 20 * time.Second
		v := gp3()
		ld := newLoad(t, v, lasts)
		ld.flood(8, Awaited)
		var readBytes int64
		files := ld.readOldRecords(v, 10)
		ld.quietP99()
		for _, f := range files {
			readBytes += f.cachedEnd
		}
		if share := float64(readBytes) / lasts.Seconds() / float64(v.bytesPerSecond); share < 0.15 || share > 0.35 {
			t.Errorf("the readers get %.2f of the volume", share)
		}
	})
}

func TestAStepThatHangsGivesItsPlaceUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := &gate{began: time.Now()}
		_, endHanging := g.begin(writing, minWindowBytes, true)
		_, endNext := g.begin(writing, minWindowBytes, true)
		endNext(minWindowBytes, &flush{})
		endHanging(minWindowBytes, &flush{})
		if waited := time.Since(g.began); waited != stepLapses || !g.isEmpty() {
			t.Errorf("the next step has waited for %v, and %d bytes are in flight", waited, g.window.inFlightBytes)
		}
	})
}

func TestPropertyTheCostOfAByteLiesBetweenThoseOfItsSteps(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var cost byteCost
		var measured []float64
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			sizeBytes := rapid.Int64Range(1, maxWindowBytes).Draw(t, "size")
			busy := time.Duration(rapid.Int64Range(int64(time.Microsecond), int64(time.Minute)).Draw(t, "busy"))
			cost.note(sizeBytes, cost.bytesIn(wantedWindow, minWindowBytes, maxWindowBytes), busy)
			measured = append(measured, float64(busy)/float64(sizeBytes))
			if cost.nanoseconds < slices.Min(measured)*0.999 || cost.nanoseconds > slices.Max(measured)*1.001 {
				t.Fatalf("the cost is %v after %v", cost.nanoseconds, measured)
			}
		}
	})
}

func TestAModerateLogIsNotHeldBackBesideABusyOneAndManyTinyOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newDisk(t, vfs.NewMem())
		if err := d.Close(); err != nil {
			t.Fatal(err)
		}
		for _, l := range d.newLogs(100, 0) {
			l.append(100, MaxDelay)
		}
		busy, moderate := d.newLog(0), d.newLog(0)
		moderate.append(8<<20, MaxDelay)
		busy.append(2*firstBacklogBytes, MaxDelay)
		if pause := d.HoldBack(&moderate.entry, false); pause > 0 || !d.IsOverrun(&busy.entry, false) {
			t.Errorf("the moderate log is held back for %v; the busy one is overrun: %v", pause, d.IsOverrun(&busy.entry, false))
		}
	})
}
