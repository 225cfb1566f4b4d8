package suite

import (
	"strconv"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	overloadFactor      = 3
	overloadRecordBytes = 250_000
	// scaledSegmentBytes is a tenth of the default.
	scaledSegmentBytes = (1 << 30) / 10
)

// volumeOverload offers three brokers more than their volumes can write, beside a quiet topic.
func (r *Run) volumeOverload() error {
	m := r.modelFor(report.VolumeOverload, tenth)
	r.inTurn(report.VolumeOverload, r.brokers, func(p peer.Peer) error {
		return r.onSite(p, m, 3, func(s *site) error { return r.overload(s, m) })
	})
	return nil
}

func (r *Run) overload(s *site, m model) error {
	quietTopic, bulkTopic := replicatedTopic("quiet", 6), replicatedTopic("bulk", 3)
	bulkTopic.Configs["segment.bytes"] = strconv.Itoa(scaledSegmentBytes)
	if err := s.create(quietTopic, bulkTopic); err != nil {
		return err
	}
	quiet, err := quietStream(s, quietTopic)
	if err != nil {
		return err
	}
	defer quiet.Close()
	if err := r.warmSite(s); err != nil {
		return err
	}
	if err := s.limit(m.limits); err != nil {
		return err
	}
	watch, err := load.StartWatch(s.Addrs())
	if err != nil {
		return err
	}
	defer watch.Stop()
	logged := loggedFencings(s)
	ofQuiet := figures{r, report.VolumeOverload, report.Quiet, s.Name()}
	ofQuiet.usual(quiet)

	offered := float64(overloadFactor * m.limits.BytesPerSecond)
	bulk, err := load.StartStream(load.StreamOptions{
		Addrs: s.Addrs(), Topic: bulkTopic.Name, Partitions: bulkTopic.Partitions,
		RecordBytes: overloadRecordBytes, PerSecond: offered / overloadRecordBytes,
	})
	if err != nil {
		return err
	}
	begin, before := time.Now(), s.usage()
	time.Sleep(r.length(time.Minute))
	acked, took, after := bulk.AckedBytes(), time.Since(begin), s.usage()
	bulk.Close()
	ofQuiet.waits(quiet.Since(begin, grace))

	upsets := watch.Stop()
	upsets.Fencings = max(upsets.Fencings, loggedFencings(s)-logged)
	ofBulk := figures{r, report.VolumeOverload, report.Bulk, s.Name()}
	ofBulk.gain("offered", "MB/s", offered/1e6)
	ofBulk.throughput(acked, took)
	ofBulk.gain("written to each volume", "MB/s", (after.written-before.written)/1e6/took.Seconds())
	ofBulk.cost("CPU of all nodes", "cores", (after.nodeCPU-before.nodeCPU)/took.Seconds())
	ofBulk.cost("CPU of the models", "cores", (after.modelCPU-before.modelCPU)/took.Seconds())
	ofBulk.upsets(upsets)
	return nil
}

// siteUsage shows whether the volumes were the limit, or the cores. written is the mean of the volumes.
type siteUsage struct{ written, nodeCPU, modelCPU float64 }

// usage leaves out a process that has ended.
func (s *site) usage() (u siteUsage) {
	for i, v := range s.volumes {
		counts, _ := v.Counts()
		node, _ := peer.CPUSeconds(s.Cluster[i].PID())
		server, _ := peer.CPUSeconds(v.PID())
		u.written += float64(counts.WrittenBytes) / float64(len(s.volumes))
		u.nodeCPU += node
		u.modelCPU += server
	}
	return u
}

// loggedFencings also has those of Tidemark that were too short for a load.Watch.
func loggedFencings(s *site) int { return strings.Count(s.Logs(), `"fencing a broker`) }

func (f figures) upsets(u load.Upsets) {
	f.cost(report.Fencings, "count", float64(u.Fencings))
	f.cost("elections of leaders", "count", float64(u.Elections))
	f.cost("elections of the controller", "count", float64(u.QuorumElections))
	f.cost("shrinks of an ISR", "count", float64(u.Shrinks))
}

// warmSite gives Apache Kafka more requests than the measure will, with fewer bytes, which the volumes keep in memory.
func (r *Run) warmSite(s *site) error {
	if s.Name() != peer.Kafka {
		return nil
	}
	t := replicatedTopic("warm", 3)
	if err := s.create(t); err != nil {
		return err
	}
	stream, err := load.StartStream(load.StreamOptions{Addrs: s.Addrs(), Topic: t.Name, Partitions: t.Partitions, RecordBytes: 4000, PerSecond: 1000})
	if err != nil {
		return err
	}
	defer stream.Close()
	time.Sleep(r.length(jvmWarmTime))
	r.stillWorking()
	return nil
}
