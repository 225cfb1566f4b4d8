package suite

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	compactedLogs         = 4
	compactedSegmentBytes = 32 << 20
	// compactedBatches fill two segments of a log, and begin a third.
	compactedBatches = 1050
	// compactedKeys leave a thirtieth of the records. Any segment that is not cleaned yet has an eighth.
	compactedKeys = 2000
	// compactionWarmUps is how often Apache Kafka does the work before it counts.
	compactionWarmUps = 4
	// idleAfter is how long Tidemark keeps throttling background work after a producer's last request. That is longer
	// than the whole measure.
	idleAfter = time.Second
)

// cleanerSettings let the cleaner begin at once, with a thread for each log.
var cleanerSettings = []string{"log.cleaner.backoff.ms=50", "log.cleaner.threads=4"}

// compaction measures how fast an idle node compacts a backlog, on the local disk.
func (r *Run) compaction() error {
	r.Out.Settings["Each broker of the row compaction"] = cleanerSettings
	var batches []load.Batch
	for seed := range uint64(128) {
		b, err := load.Build(load.Shape{RecordBytes: 1000, BatchBytes: 64 << 10, Keys: compactedKeys}, seed)
		if err != nil {
			return err
		}
		batches = append(batches, b)
	}
	sites, stop := r.startSites(report.Compaction, r.systems(peer.Strict, peer.Kafka), func(p peer.Peer) (*site, error) {
		s, err := r.newLocalSite(p, cleanerSettings...)
		for i := 0; err == nil && p.Name() == peer.Kafka && !r.o.Quick && i < compactionWarmUps; i++ {
			_, err = r.compact(s.Cluster[0], batches)
		}
		return s, err
	})
	defer stop()
	nodes := firstNodes(sites)
	r.inTurn(report.Compaction, nodes, func(p peer.Peer) error {
		w, err := r.compact(p, batches)
		if err == nil {
			r.addWorkOf(p.Name(), report.FourLogs, names{row: report.Compaction, cpuRow: report.Compaction}, w)
		}
		return err
	})
	return nil
}

// compact fills a new topic, and turns compaction on. It returns the size of the closed segments, and how long it took
// until they had shrunk.
func (r *Run) compact(p peer.Peer, batches []load.Batch) (work, error) {
	t := load.Topic{Name: r.topic(), Partitions: compactedLogs, Configs: map[string]string{"segment.bytes": strconv.Itoa(compactedSegmentBytes)}}
	if err := load.CreateTopics(p.Addr(), t); err != nil {
		return work{}, err
	}
	defer removeTopic(p, t.Name)
	conn, err := load.Dial(p.Addr())
	if err != nil {
		return work{}, err
	}
	defer conn.Close()
	for i := range compactedBatches {
		if err := load.ProduceOnce(conn, t.Name, t.Partitions, batches[i%len(batches)].Bytes); err != nil {
			return work{}, err
		}
	}
	r.settle()
	time.Sleep(idleAfter)
	r.stillWorking()
	bytes := segmentBytes(closedSegments(p, t.Name))
	if bytes == 0 {
		return work{}, fmt.Errorf("%s has no closed segment", t.Name)
	}
	defer r.profile(p, report.Compaction)()
	return onAllNodes(peer.Cluster{p}, func(int) (int64, error) { return bytes, compactTo(p, t.Name, bytes/10) })
}

// compactTo turns compaction on, and waits until the closed segments have shrunk to sizeBytes.
func compactTo(p peer.Peer, topic string, sizeBytes int64) error {
	if err := load.SetTopicConfig(p.Addr(), topic, "cleanup.policy", "compact"); err != nil {
		return err
	}
	for begin := time.Now(); segmentBytes(closedSegments(p, topic)) > sizeBytes; time.Sleep(10 * time.Millisecond) {
		if time.Since(begin) > 2*time.Minute {
			return fmt.Errorf("%s is not compacted after two minutes", topic)
		}
	}
	return nil
}

// closedSegments returns all segments of a topic but the last of each log.
func closedSegments(p peer.Peer, topic string) (closed []string) {
	files := peer.Segments(p, topic) // sorted
	for i := 1; i < len(files); i++ {
		if filepath.Dir(files[i]) == filepath.Dir(files[i-1]) {
			closed = append(closed, files[i-1])
		}
	}
	return closed
}
