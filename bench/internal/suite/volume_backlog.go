package suite

import (
	"errors"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

const (
	// backlogTime is how long the volume takes to read the backlog. A measure ends after twice that time.
	backlogTime       = 8 * time.Second
	backlogPartitions = 10
)

// coldSite is a site whose first node leads a quiet topic, and a topic whose records are only on its volume.
type coldSite struct {
	*site
	model model
	old   load.Topic
	long  time.Duration
}

// disturbance prepares a backlog, and then reads it. It returns when that began, and how many bytes it read.
type disturbance func(coldSite) (begin time.Time, bytes int64, err error)

func (r *Run) volumeCatchUp() error {
	return r.besideBacklog(report.VolumeCatchUp, []int32{1, 3}, coldSite.catchUp)
}

func (r *Run) volumeReaders() error {
	return r.besideBacklog(report.VolumeReaders, []int32{1}, coldSite.read)
}

func (r *Run) besideBacklog(row string, replicas []int32, disturb disturbance) error {
	m := r.modelFor(row, gp3)
	old := load.Topic{Name: "old", Partitions: backlogPartitions, Replicas: replicas, Configs: map[string]string{"min.insync.replicas": "1"}}
	r.inTurn(row, r.systems(peer.Strict), func(p peer.Peer) error {
		return r.onSite(p, m, 3, func(s *site) error {
			return r.disturbed(row, coldSite{s, m, old, r.length(backlogTime)}, disturb)
		})
	})
	return nil
}

func (r *Run) disturbed(row string, b coldSite, disturb disturbance) error {
	t := replicatedTopic("quiet", 1)
	t.Replicas = []int32{1, 2, 3}
	if err := b.create(t, b.old); err != nil {
		return err
	}
	quiet, err := quietStream(b.site, t)
	if err != nil {
		return err
	}
	defer quiet.Close()
	if err := errors.Join(r.warmSite(b.site), b.limit(b.model.limits)); err != nil {
		return err
	}
	ofQuiet := figures{r, row, report.Quiet, b.Name()}
	ofQuiet.usual(quiet)
	before, err := b.volumes[0].Counts()
	if err != nil {
		return err
	}
	begin, bytes, err := disturb(b)
	if err != nil {
		return err
	}
	took := time.Since(begin)
	after, err := b.volumes[0].Counts()
	ofQuiet.waits(quiet.Since(begin, grace))
	ofBacklog := figures{r, row, report.Backlog, b.Name()}
	ofBacklog.throughput(bytes, took)
	ofBacklog.gain("read from the leader's volume", "MB/s", float64(after.Since(before).ReadBytes)/1e6/took.Seconds())
	return err
}

// fill writes the backlog without limits, and takes it out of the cache.
func (b coldSite) fill() error {
	batch, err := load.Build(load.Shape{RecordBytes: 1000, BatchBytes: 64 << 10}, 1)
	if err != nil {
		return err
	}
	if err := b.limit(volume.Limits{}); err != nil {
		return err
	}
	_, err = load.Saturate(load.SaturateOptions{
		Addr: b.Addrs()[0], Topic: b.old.Name, Partitions: b.old.Partitions, Conns: 1, InFlight: 5, PerRequest: b.old.Partitions,
		Batch: batch, For: time.Minute, Limit: int64(b.long.Seconds() * float64(b.model.limits.BytesPerSecond)),
	})
	if err != nil {
		return err
	}
	if err := errors.Join(b.volumes[0].Evict(), b.limit(b.model.limits)); err != nil {
		return err
	}
	time.Sleep(time.Second) // the quiet topic recovers from all that
	return nil
}

// catchUp lets the third node copy what was written while it was stopped.
func (b coldSite) catchUp() (time.Time, int64, error) {
	follower := b.Cluster[2]
	follower.Stop()
	if err := b.fill(); err != nil {
		return time.Time{}, 0, err
	}
	leader, err := load.Dial(b.Addrs()[0])
	if err != nil {
		return time.Time{}, 0, err
	}
	defer leader.Close()
	if err := peer.Up(follower); err != nil {
		return time.Time{}, 0, err
	}
	begin := time.Now()
	for inSync := false; !inSync && err == nil && time.Since(begin) < 2*b.long; {
		time.Sleep(50 * time.Millisecond)
		inSync, err = load.InSync(leader, b.old.Name)
	}
	return begin, segmentBytes(peer.Segments(follower, b.old.Name)), err
}

// read gives each partition of the backlog a consumer.
func (b coldSite) read() (time.Time, int64, error) {
	if err := b.fill(); err != nil {
		return time.Time{}, 0, err
	}
	ends, err := load.Ends(b.Addrs()[0], b.old.Name, b.old.Partitions)
	if err != nil {
		return time.Time{}, 0, err
	}
	begin := time.Now()
	read, err := load.Drain(load.DrainOptions{
		Addr: b.Addrs()[0], Topic: b.old.Name, Partitions: b.old.Partitions, Conns: b.old.Partitions,
		PartitionBytes: 1 << 20, MaxBytes: 50 << 20, For: 2 * b.long, Once: true, Ends: ends,
	})
	return begin, read.Bytes, err
}
