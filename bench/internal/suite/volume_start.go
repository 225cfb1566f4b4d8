package suite

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

const (
	quietLogBytes = 400_000
	quietTime     = 20 * time.Second
)

var quietLogs = load.Topic{Name: "quiet", Partitions: 1000}

// volumeStart measures a start after kill -9. The systems are prepared side by side, and started in turn.
func (r *Run) volumeStart() error {
	m := r.modelFor(report.VolumeStart, gp3.with(volume.Ext4))
	batch, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 4000}, 1)
	if err != nil {
		return err
	}
	systems := r.systems(peer.Strict, peer.Kafka)
	for range r.rounds(report.VolumeStart, r.o.Pairs) {
		killed := make([]*site, len(systems))
		var prepared sync.WaitGroup
		for i, p := range systems {
			prepared.Go(func() {
				s, err := r.newSite(p, m, 1)
				if err == nil {
					err = r.crash(s, batch)
				}
				if err != nil {
					r.fail(report.VolumeStart+" on "+p.Name(), errors.Join(err, s.close()))
					return
				}
				killed[i] = s
			})
		}
		prepared.Wait()
		for _, s := range slices.DeleteFunc(killed, func(s *site) bool { return s == nil }) {
			r.failIf(report.VolumeStart+" on "+s.Name(), errors.Join(r.coldStart(s, m, batch), s.close()))
		}
	}
	return nil
}

// crash fills the logs, lets them rest, kills the node, and drops the cache.
func (r *Run) crash(s *site, batch load.Batch) error {
	if err := s.create(quietLogs); err != nil {
		return err
	}
	_, err := load.Saturate(load.SaturateOptions{
		Addr: s.Addrs()[0], Topic: quietLogs.Name, Partitions: quietLogs.Partitions, Conns: 1, InFlight: 5, PerRequest: 100,
		Batch: batch, For: 2 * time.Minute, Limit: int64(quietLogs.Partitions) * quietLogBytes,
	})
	if err != nil {
		return err
	}
	time.Sleep(r.length(quietTime))
	r.stillWorking()
	s.Cluster[0].Kill()
	return s.volumes[0].Remount()
}

func (r *Run) coldStart(s *site, m model, batch load.Batch) error {
	if err := s.limit(m.limits); err != nil {
		return err
	}
	before, err := s.volumes[0].Counts()
	if err != nil {
		return err
	}
	begin := time.Now()
	if err := peer.Up(s.Cluster[0]); err != nil {
		return err
	}
	if err := load.AwaitServed(s.Addrs(), quietLogs); err != nil {
		return err
	}
	acked, err := load.AwaitAck(s.Addrs()[0], quietLogs.Name, 1, batch.Bytes, time.Minute)
	if err != nil {
		return err
	}
	after, err := s.volumes[0].Counts()
	if err != nil {
		return err
	}
	counts := after.Since(before)
	f := figures{r, report.VolumeStart, report.QuietLogs, s.Name()}
	f.cost("time", "s", acked.Sub(begin).Seconds())
	f.cost("reads", "count", float64(counts.Reads))
	f.cost("read", "MB", float64(counts.ReadBytes)/1e6)
	f.cost("writes", "count", float64(counts.Writes))
	return nil
}
