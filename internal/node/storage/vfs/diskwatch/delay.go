package diskwatch

import (
	"errors"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	// A delay is judged by the last slowSamples looks. One that someSamples of them have shown is remembered for slowMemory
	// more looks, so that a disk does not get its work back in a good moment.
	slowSamples, someSamples, slowMemory = 15, 4, 20
	// slowFsync is the least delay that other brokers are told. From reportedDelay on it is logged, and by default its
	// replicas give way.
	slowFsync, reportedDelay = 100 * time.Millisecond, 500 * time.Millisecond
)

// writes notes the calls that have brought something to a disk. Its mu is a leaf.
type writes struct {
	mu     sync.Mutex
	lastAt time.Time
	fsyncs int           // that have ended since the last look
	took   time.Duration // by all of them
}

func (w *writes) noteStep() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastAt = time.Now()
}

func (w *writes) noteFsync(began time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastAt = time.Now()
	w.fsyncs++
	w.took += w.lastAt.Sub(began)
}

func (w *writes) sinceLast(now time.Time) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return max(0, now.Sub(w.lastAt))
}

// takeMean returns the mean time of the fsyncs since its last call, and false if there were none.
func (w *writes) takeMean() (time.Duration, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	fsyncs, took := w.fsyncs, w.took
	w.fsyncs, w.took = 0, 0
	return took / time.Duration(max(1, fsyncs)), fsyncs > 0
}

// delays finds out how long a disk lastingly takes for an fsync, from one sample for each look.
type delays struct {
	samples [slowSamples]time.Duration
	highs   [slowMemory]time.Duration
	median  time.Duration
	looks   int
}

func (ds *delays) add(sample time.Duration) {
	ds.looks++
	ds.samples[ds.looks%slowSamples] = sample
	sorted := ds.samples
	slices.Sort(sorted[:])
	ds.median = sorted[slowSamples/2]
	ds.highs[ds.looks%slowMemory] = sorted[slowSamples-someSamples]
}

func (ds *delays) newest() time.Duration { return ds.samples[ds.looks%slowSamples] }

// Delay says how long a disk takes for an fsync.
type Delay struct {
	Mostly time.Duration // in most of the last seconds
	Worst  time.Duration // in some seconds of the last half minute
}

// lasting returns no delay for a disk that is not slow.
func (ds *delays) lasting() Delay {
	if worst := slices.Max(ds.highs[:]); worst >= slowFsync {
		return Delay{Mostly: ds.median, Worst: worst}
	}
	return Delay{}
}

// Delay returns that of a watched directory.
func (f *FS) Delay(dir string) Delay { return f.named[dir].Delay() }

// Delay is zero for a disk that is not slow.
func (d *Disk) Delay() Delay {
	if d == nil || d.delay.Load() == nil {
		return Delay{}
	}
	return *d.delay.Load()
}

// Stuck returns for how long the disk has left a call waiting, and has done nothing else.
func (d *Disk) Stuck() time.Duration { return d.slowest().stuck() }

// sampleDelay is called once for each look. A look at which no fsync has ended repeats the last sample.
func (d *Disk) sampleDelay() {
	sample, measured := d.writes.takeMean()
	if !measured {
		sample = d.delays.newest()
	}
	d.delays.add(sample)
	delay := d.delays.lasting()
	d.delay.Store(&delay)
	switch {
	case !d.isReportedSlow && delay.Mostly >= reportedDelay:
		d.isReportedSlow = true
		d.log.Warn("the disk is lastingly slow; replicas on faster disks take over where there are enough of them", "fsync", delay.Mostly.Round(time.Millisecond))
	case d.isReportedSlow && delay.Worst < reportedDelay:
		d.isReportedSlow = false
		d.log.Info("the disk is no longer slow")
	}
	d.needsProbe.Store(!measured && sample >= slowFsync)
}

// probeDelay makes one small write durable. A disk that refuses it has another trouble than being slow.
func (d *Disk) probeDelay() {
	name := filepath.Join(d.Path, probeFile)
	file, err := d.fs.Create(name)
	if err == nil {
		_, err = file.WriteAt([]byte{0}, 0)
		err = errors.Join(err, file.Sync(), file.Close(), d.fs.Remove(name))
	}
	if err != nil {
		d.writes.noteFsync(time.Now())
	}
}
