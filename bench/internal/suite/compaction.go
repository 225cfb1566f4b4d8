package suite

import (
	"fmt"
	"os"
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
	r.inTurn(report.Compaction, r.systems(peer.Strict, peer.Kafka), func(p peer.Peer) error { return r.compactionOf(p, batches) })
	return nil
}

func (r *Run) compactionOf(system peer.Peer, batches []load.Batch) error {
	dir, err := os.MkdirTemp(r.o.Dir, "compaction-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	c, err := peer.Placed(system, dir, []string{dir}, cleanerSettings...)
	if err != nil {
		return err
	}
	p := c[0]
	defer p.Kill()
	if err := peer.Start(p); err != nil {
		return err
	}
	for i := 0; p.Name() == peer.Kafka && !r.o.Quick && i < compactionWarmUps; i++ {
		if _, _, err := r.compact(p, batches); err != nil {
			return err
		}
	}
	bytes, took, err := r.compact(p, batches)
	if err == nil {
		figures{r, report.Compaction, report.FourLogs, p.Name()}.throughput(bytes, took)
	}
	return err
}

// compact fills a new topic, and turns compaction on. It returns the size of the closed segments, and how long it took
// until they had shrunk.
func (r *Run) compact(p peer.Peer, batches []load.Batch) (bytes int64, took time.Duration, err error) {
	t := load.Topic{Name: r.topic(), Partitions: compactedLogs, Configs: map[string]string{"segment.bytes": strconv.Itoa(compactedSegmentBytes)}}
	if err := load.CreateTopics(p.Addr(), t); err != nil {
		return 0, 0, err
	}
	conn, err := load.Dial(p.Addr())
	if err != nil {
		return 0, 0, err
	}
	defer conn.Close()
	for i := range compactedBatches {
		if err := load.ProduceOnce(conn, t.Name, t.Partitions, batches[i%len(batches)].Bytes); err != nil {
			return 0, 0, err
		}
	}
	r.settle()
	r.stillWorking()
	bytes = segmentBytes(closedSegments(p, t.Name))
	if bytes == 0 {
		return 0, 0, fmt.Errorf("%s has no closed segment", t.Name)
	}
	begin := time.Now()
	if err := load.SetTopicConfig(p.Addr(), t.Name, "cleanup.policy", "compact"); err != nil {
		return 0, 0, err
	}
	for segmentBytes(closedSegments(p, t.Name)) > bytes/10 {
		if time.Since(begin) > 2*time.Minute {
			return 0, 0, fmt.Errorf("%s is not compacted after two minutes", t.Name)
		}
		time.Sleep(10 * time.Millisecond)
	}
	return bytes, time.Since(begin), nil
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
