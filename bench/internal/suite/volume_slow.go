package suite

import (
	"strings"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

const (
	slowFsync = 3 * time.Second
	// slowTime is the goal of 30 s, and calmTime to see that it lasts.
	slowTime = 30*time.Second + calmTime
	calmTime = 10 * time.Second
	// stall is a wait that a busy machine causes by itself.
	stall = 250 * time.Millisecond
)

// fsyncSteps is how many operations, one after the other, the fsync of a small append takes. volume-bare shows it.
var fsyncSteps = map[volume.FileSystem]time.Duration{volume.XFS: 2, volume.Ext4: 3}

// volumeSlow makes one of three volumes slow for good. Its two cases have a cluster each, side by side.
func (r *Run) volumeSlow() error {
	m := r.modelFor(report.VolumeSlow, gp3)
	r.inTurn(report.VolumeSlow, r.systems(peer.Strict), func(p peer.Peer) error {
		var wg sync.WaitGroup
		for _, who := range []string{report.SlowBroker, report.SlowLeader} {
			if !strings.Contains(who, r.o.Case) {
				continue
			}
			wg.Go(func() {
				r.failIf(report.VolumeSlow+" under "+who, r.onSite(p, m, 3, func(s *site) error { return r.slowVolume(s, m, who) }))
			})
		}
		wg.Wait()
		return nil
	})
	return nil
}

func (r *Run) slowVolume(s *site, m model, who string) error {
	t := replicatedTopic("quiet", 6)
	if err := s.create(t); err != nil {
		return err
	}
	quiet, err := quietStream(s, t)
	if err != nil {
		return err
	}
	defer quiet.Close()
	if err := s.limit(m.limits); err != nil {
		return err
	}
	watch, err := load.StartWatch(s.Addrs())
	if err != nil {
		return err
	}
	defer watch.Stop()
	f := figures{r, report.VolumeSlow, who, s.Name()}
	limit := max(3*f.usual(quiet), stall)
	controller, err := load.ActiveController(s.Addrs()[0])
	if err != nil {
		return err
	}
	slow := int(controller) - 1
	if who == report.SlowBroker {
		slow = (slow + 1) % len(s.volumes)
	}
	m.limits.Delay = slowFsync / fsyncSteps[m.options.FileSystem]
	if err := s.volumes[slow].Limit(m.limits); err != nil {
		return err
	}
	begin, long := time.Now(), r.length(slowTime)
	time.Sleep(long)
	w := quiet.Since(begin, 2*limit)
	slowFor := max(w.SlowUntil(limit).Sub(begin), 0)
	if slowFor > long-min(calmTime, long/4) {
		f.cost(report.StillSlow, "1 is yes", 1)
	} else {
		f.cost(report.StillSlow, "1 is yes", 0)
		f.cost(report.UntilUsual, "s", slowFor.Seconds())
	}
	f.waits(w)
	f.upsets(watch.Stop())
	return nil
}
