package suite

import (
	"errors"
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

const (
	bareTime   = 2 * time.Second
	largeWrite = 256 << 10
	smallWrite = 4 << 10
)

// onBareVolume calls f with the directory of a volume that has its limits.
func (r *Run) onBareVolume(m model, f func(dir string) error) error {
	v, err := r.newVolume(m)
	if err != nil {
		return err
	}
	if err = v.Limit(m.limits); err == nil {
		err = f(v.Dir())
	}
	return errors.Join(err, closeVolume(v))
}

// volumeBare checks that the model keeps its limits, and that this machine can reach them.
func (r *Run) volumeBare() error {
	r.record(func() {
		r.Out.Box["volumes"] = "models in memory, behind FUSE and a loop device; their XFS and ext4 have a journal"
	})
	for range r.rounds(report.VolumeBare, r.o.Pairs) {
		for _, m := range []model{gp3, gp3.with(volume.Ext4), tenth} {
			f := figures{r, report.VolumeBare, fmt.Sprintf("%s with %s", m.name, m.options.FileSystem), peer.Volume}
			if err := r.onBareVolume(m, func(dir string) error { return f.bare(dir, m.limits) }); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f figures) bare(dir string, l volume.Limits) error {
	large, err := disk.DirectWrites(dir, largeWrite, bareTime)
	if err != nil {
		return err
	}
	f.gain("throughput", "MB/s", large*largeWrite/1e6)
	f.gain("throughput"+report.OfLimit, "ratio", large*largeWrite/float64(l.BytesPerSecond))
	// On a scaled volume, even small writes come so close to the limit of bytes that the saved allowance lasts for seconds.
	if 2*smallWrite*l.OpsPerSecond < l.BytesPerSecond {
		small, err := disk.DirectWrites(dir, smallWrite, bareTime/2)
		if err != nil {
			return err
		}
		f.gain("operations", "1/s", small)
		f.gain("operations"+report.OfLimit, "ratio", small/float64(l.OpsPerSecond))
	}
	fsyncs, err := disk.Fsyncs(dir, 100)
	if err != nil {
		return err
	}
	f.wait("a small append with its fsync, p50", fsyncs.Quantile(0.5))
	return nil
}

// volumeLasting measures how fast one node gets records onto its volume.
func (r *Run) volumeLasting() error {
	usual := gp3
	usual.options.DirtyBytes = scaledDirtyBytes
	m := r.modelFor(report.VolumeLasting, usual)
	err := r.onBareVolume(m, func(dir string) error {
		large, err := disk.DirectWrites(dir, largeWrite, bareTime)
		if err == nil {
			figures{r, report.VolumeLasting, report.Sixteen, peer.Volume}.gain("throughput", "MB/s", large*largeWrite/1e6)
		}
		return err
	})
	if err != nil {
		return err
	}
	r.inTurn(report.VolumeLasting, r.systems(peer.Replicated, peer.Strict), func(p peer.Peer) error {
		return r.onSite(p, m, 1, func(s *site) error { return r.lastingOn(s, m) })
	})
	return nil
}

func (r *Run) lastingOn(s *site, m model) error {
	t := load.Topic{Name: "lasting", Partitions: 16}
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 16 << 10}, 1)
	if err != nil {
		return err
	}
	if err := errors.Join(s.create(t), s.limit(m.limits)); err != nil {
		return err
	}
	begin := time.Now()
	var acked int64
	counts, err := s.writing(func() error {
		w, err := load.Saturate(load.SaturateOptions{
			Addr: s.Addrs()[0], Topic: t.Name, Partitions: t.Partitions, Conns: 4, InFlight: 5, PerRequest: 4,
			Batch: batch, For: r.length(15 * time.Second),
		})
		acked = w.Bytes
		return err
	})
	if err != nil {
		return err
	}
	took := time.Since(begin)
	f := figures{r, report.VolumeLasting, report.Sixteen, s.Name()}
	f.throughput(acked, took)
	f.writes(counts, acked, took)
	return nil
}

// writing returns what a load and a final sync have done to the first volume.
func (s *site) writing(produce func() error) (volume.Counts, error) {
	v := s.volumes[0]
	before, err := v.Counts()
	if err != nil {
		return before, err
	}
	if err := errors.Join(produce(), v.Sync()); err != nil {
		return before, err
	}
	after, err := v.Counts()
	return after.Since(before), err
}

func (f figures) writes(c volume.Counts, acked int64, took time.Duration) {
	f.cost(report.Amplification, "bytes", float64(c.WrittenBytes)/float64(max(acked, 1)))
	f.cost("writes", "1/s", float64(c.Writes)/took.Seconds())
}

// volumeWrites counts what a thin stream to many partitions costs a volume.
func (r *Run) volumeWrites() error {
	m := r.modelFor(report.VolumeWrites, gp3.with(volume.Ext4))
	for range r.rounds(report.VolumeWrites, r.o.Pairs) {
		r.sideBySide(report.VolumeWrites, r.systems(peer.Replicated, peer.Strict, peer.Kafka), func(p peer.Peer) error {
			return r.onSite(p, m, 1, func(s *site) error { return r.writesOn(s, m) })
		})
	}
	return nil
}

func (r *Run) writesOn(s *site, m model) error {
	t := load.Topic{Name: "thin", Partitions: 1000}
	if err := s.create(t); err != nil {
		return err
	}
	stream, err := load.StartStream(load.StreamOptions{
		Addrs: s.Addrs(), Topic: t.Name, Partitions: t.Partitions, RecordBytes: 1000, PerSecond: 1000, Linger: 5 * time.Millisecond,
	})
	if err != nil {
		return err
	}
	defer stream.Close()
	if err := s.limit(m.limits); err != nil {
		return err
	}
	long := r.length(70 * time.Second)
	acked := -stream.AckedBytes()
	counts, err := s.writing(func() error {
		time.Sleep(long)
		stream.Close()
		acked += stream.AckedBytes()
		return nil
	})
	if err != nil {
		return err
	}
	f := figures{r, report.VolumeWrites, report.Thousand, s.Name()}
	f.throughput(acked, long)
	f.writes(counts, acked, long)
	return nil
}
