package suite

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

// A run on volumes has rows of its own, and is published on its own. bench/README.md has the method.

// VolumeBudget is how long a run on volumes may take. With the overtime, that is less than 16 minutes.
const VolumeBudget = 15 * time.Minute

// volumeRows are in the order of their weight, because the last are left out if the time is short.
var volumeRows = []row{
	{name: report.VolumeBare, share: 1, f: (*Run).volumeBare},
	{name: report.VolumeOverload, share: 12, f: (*Run).volumeOverload},
	{name: report.VolumeCatchUp, share: 1, f: (*Run).volumeCatchUp},
	{name: report.VolumeReaders, share: 1, f: (*Run).volumeReaders},
	{name: report.VolumeSlow, share: 2, f: (*Run).volumeSlow},
	{name: report.VolumeLasting, share: 2, f: (*Run).volumeLasting},
	{name: report.VolumeWrites, share: 3, f: (*Run).volumeWrites},
	{name: report.VolumeStart, share: 3, f: (*Run).volumeStart},
}

// checkVolumes says what this machine lacks, before any row begins.
func checkVolumes(chosen volume.FileSystem) error {
	return cmp.Or(volume.Check(cmp.Or(chosen, volume.XFS)), volume.Check(cmp.Or(chosen, volume.Ext4)))
}

// model is a kind of volume.
type model struct {
	name    string
	options volume.Options
	limits  volume.Limits
}

// scaledDirtyBytes is a tenth of the dirty pages that Linux allows a machine with 16 GiB.
const scaledDirtyBytes = 320 << 20

var (
	gp3 = model{"gp3", volume.Options{FileSystem: volume.XFS}, volume.GP3}
	// tenth is for a load that two cores cannot give to three gp3.
	tenth = model{
		"a tenth of a gp3",
		volume.Options{FileSystem: volume.XFS, Depth: 6, DirtyBytes: scaledDirtyBytes},
		volume.Limits{OpsPerSecond: volume.GP3.OpsPerSecond, BytesPerSecond: volume.GP3.BytesPerSecond / 10, Delay: volume.GP3.Delay},
	}
)

func (m model) with(kind volume.FileSystem) model {
	m.options.FileSystem = kind
	return m
}

func (m model) String() string {
	text := fmt.Sprintf("%s, as a model: %d operations and %g MiB a second, %v for each; %s with a journal",
		m.name, m.limits.OpsPerSecond, float64(m.limits.BytesPerSecond)/(1<<20), m.limits.Delay, m.options.FileSystem)
	if m.options.DirtyBytes > 0 {
		text += fmt.Sprintf("; at most %d MiB of dirty pages, so that a writer meets the volume within the measure", m.options.DirtyBytes>>20)
	}
	return text
}

// modelFor returns the volume of a row, and notes it in the results.
func (r *Run) modelFor(row string, usual model) model {
	m := usual.with(cmp.Or(r.o.FileSystem, usual.options.FileSystem))
	r.record(func() { r.Out.Box["volume of "+row] = m.String() })
	return m
}

// mounted has the volumes that Abort must remove.
var mounted sync.Map

func (r *Run) newVolume(m model) (*volume.Volume, error) {
	v, err := volume.New(r.o.Dir, m.options)
	if err == nil {
		mounted.Store(v, nil)
	}
	return v, err
}

func closeVolume(v *volume.Volume) error {
	defer mounted.Delete(v)
	return v.Close()
}

func closeVolumes() {
	for v := range mounted.Range {
		_ = closeVolume(v.(*volume.Volume)) // the run has failed already
	}
}

// site is the running nodes of one system, each on a volume of its own, or one node on the local disk.
type site struct {
	peer.Cluster
	home    string
	volumes []*volume.Volume
	links   *peer.Links // nil without latency between the nodes
}

// onSite starts nodes on volumes that have no limits yet, calls f, and removes all again.
func (r *Run) onSite(p peer.Peer, m model, nodes int, f func(*site) error) error {
	s, err := r.newSite(p, m, nodes)
	if err == nil {
		err = f(s)
	}
	return errors.Join(err, s.Ended(), s.close())
}

// newSite returns a site that must be closed, also with an error.
func (r *Run) newSite(p peer.Peer, m model, nodes int, settings ...string) (s *site, err error) {
	s = &site{}
	if s.home, err = os.MkdirTemp(r.o.Dir, "site-"); err != nil {
		return s, err
	}
	var dirs []string
	for range nodes {
		v, err := r.newVolume(m)
		if err != nil {
			return s, err
		}
		s.volumes = append(s.volumes, v)
		dirs = append(dirs, v.Dir())
	}
	if s.Cluster, err = peer.Placed(p, s.home, dirs, settings...); err != nil {
		return s, err
	}
	return s, s.Start()
}

// newLocalSite is newSite for one node on the local disk.
func (r *Run) newLocalSite(p peer.Peer, settings ...string) (s *site, err error) {
	s = &site{}
	if s.home, err = os.MkdirTemp(r.o.Dir, "site-"); err != nil {
		return s, err
	}
	if s.Cluster, err = peer.Placed(p, s.home, []string{s.home}, settings...); err != nil {
		return s, err
	}
	return s, s.Start()
}

// startSites starts a site for each system, in place of the running ones. It returns those that work.
func (r *Run) startSites(row string, systems []peer.Peer, start func(peer.Peer) (*site, error)) (working []*site, stop func()) {
	r.down()
	var sites []*site
	r.onEach("start of "+row, systems, func(p peer.Peer) error {
		s, err := start(p)
		sites = append(sites, s)
		if err == nil {
			working = append(working, s)
		}
		return err
	})
	return working, func() {
		for _, s := range sites {
			r.failIf("end of "+row, errors.Join(s.Ended(), s.close()))
		}
	}
}

// firstNodes returns the first node of each site.
func firstNodes(sites []*site) (nodes []peer.Peer) {
	for _, s := range sites {
		nodes = append(nodes, s.Cluster[0])
	}
	return nodes
}

func (s *site) close() error {
	for _, v := range s.volumes {
		_ = v.Limit(volume.Limits{}) // a process that waits for its volume cannot end
	}
	for _, p := range s.Cluster {
		p.Kill()
	}
	if s.links != nil {
		s.links.Stop()
		for _, p := range s.Cluster {
			peer.Remove(p)
		}
	}
	var g errgroup.Group
	for _, v := range s.volumes {
		g.Go(func() error { return closeVolume(v) })
	}
	return errors.Join(g.Wait(), os.RemoveAll(s.home))
}

// limit writes what is dirty, and then sets the limits of all volumes.
func (s *site) limit(l volume.Limits) error {
	for _, v := range s.volumes {
		if err := errors.Join(v.Sync(), v.Limit(l)); err != nil {
			return err
		}
	}
	return nil
}

// systems returns those that -systems names, or else the usual ones of a row and the binary of -other.
func (r *Run) systems(usual ...string) []peer.Peer {
	return slices.DeleteFunc(slices.Clone(r.brokers), func(p peer.Peer) bool {
		return len(r.o.Systems) == 0 && p.Name() != peer.Other && !slices.Contains(usual, p.Name())
	})
}

// inTurn measures one system after the other, in each round. The failure of one does not stop the others.
func (r *Run) inTurn(row string, systems []peer.Peer, measure func(peer.Peer) error) {
	for range r.rounds(row, r.o.Pairs) {
		for _, p := range systems {
			if what := row + " on " + p.Name(); !r.over(what) {
				r.failIf(what, measure(p))
			}
		}
	}
}

// sideBySide measures all systems at once, for loads that leave the cores idle.
func (r *Run) sideBySide(row string, systems []peer.Peer, measure func(peer.Peer) error) {
	var wg sync.WaitGroup
	for _, p := range systems {
		wg.Go(func() { r.failIf(row+" on "+p.Name(), measure(p)) })
	}
	wg.Wait()
}

func (r *Run) failIf(what string, err error) {
	if err != nil {
		r.fail(what, err)
	}
}

// figures records values of one case of one system.
type figures struct {
	r                 *Run
	row, what, system string
}

// cost records a figure of which less is better.
func (f figures) cost(metric, unit string, value float64) {
	f.r.add(report.Series{Row: f.row, Case: f.what, System: f.system, Metric: metric, Unit: unit, Less: true}, value)
}

// gain records a figure of which more is better.
func (f figures) gain(metric, unit string, value float64) {
	f.r.add(report.Series{Row: f.row, Case: f.what, System: f.system, Metric: metric, Unit: unit}, value)
}

func (f figures) wait(metric string, d time.Duration) { f.cost(metric, "ms", d.Seconds()*1000) }

func (f figures) throughput(bytes int64, took time.Duration) {
	f.gain("throughput", "MB/s", float64(bytes)/1e6/took.Seconds())
}

// waits records how long the records of a window have waited.
func (f figures) waits(w load.Window) {
	h := w.Waits()
	f.wait("p50", h.Quantile(0.5))
	f.wait("p99", h.Quantile(0.99))
	f.wait("max", h.Max())
	f.cost("not acknowledged in the end", "records", float64(w.Unacked()))
}

const (
	// usualTime is how long a quiet topic is measured before anything disturbs it.
	usualTime = 5 * time.Second
	// grace is how long the last records of a measure may take. Then they count with the time that they have waited.
	grace = 5 * time.Second
)

// quietStream starts the producer of a quiet topic.
func quietStream(s *site, t load.Topic) (*load.Stream, error) {
	return load.StartStream(load.StreamOptions{Addrs: s.Addrs(), Topic: t.Name, Partitions: t.Partitions, RecordBytes: 100, PerSecond: 100})
}

// usual records and returns the p99 of a stream that nothing disturbs.
func (f figures) usual(quiet *load.Stream) time.Duration {
	time.Sleep(500 * time.Millisecond)
	begin := time.Now()
	time.Sleep(min(f.r.length(usualTime), usualTime))
	h := quiet.Since(begin, grace).Waits()
	f.wait("usual p50", h.Quantile(0.5))
	f.wait(report.UsualP99, h.Quantile(0.99))
	return h.Quantile(0.99)
}

// replicatedTopic describes a topic for three nodes.
func replicatedTopic(name string, partitions int) load.Topic {
	return load.Topic{Name: name, Partitions: partitions, Configs: map[string]string{"min.insync.replicas": "2"}}
}

// create creates topics with a replica on each node, unless they name theirs, and waits until all are in sync.
func (s *site) create(topics ...load.Topic) error {
	if peer.IsFloor(s.Cluster[0]) {
		return load.CreateTopics(s.Addrs()[0], topics...)
	}
	if err := load.AwaitBrokers(s.Addrs()); err != nil {
		return err
	}
	for _, t := range topics {
		if err := load.CreateSpread(s.Addrs(), t); err != nil {
			return err
		}
	}
	return load.AwaitInSync(s.Addrs()[0], topics...)
}

// segmentBytes returns the size of files, of which some may be gone.
func segmentBytes(files []string) (sum int64) {
	for _, name := range files {
		if info, err := os.Stat(name); err == nil {
			sum += info.Size()
		}
	}
	return sum
}
