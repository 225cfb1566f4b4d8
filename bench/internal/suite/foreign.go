package suite

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

// foreignRecords is how many records kcat sends.
func (r *Run) foreignRecords() int {
	if r.o.Quick {
		return 500_000
	}
	return 2_000_000
}

// foreign is the work of produce with librdkafka. The client uses most of the machine, so the result shows what users
// of that client get, not what the broker can do.
func (r *Run) foreign() error {
	if _, err := exec.LookPath("kcat"); err != nil {
		r.Out.Absent["other-clients"] = "kcat is missing (apt-get install -y kcat)"
		return nil
	}
	lines := filepath.Join(r.o.Dir, "lines.txt")
	if err := writeLines(lines, r.foreignRecords()); err != nil {
		return err
	}
	r.up()
	r.inTurn("other-clients", slices.DeleteFunc(slices.Clone(r.running), isCeiling), func(p peer.Peer) error { return r.kcat(p, lines) })
	return nil
}

func tail(b []byte) string {
	b = bytes.TrimSpace(b)
	return string(b[max(0, len(b)-600):])
}

func writeLines(name string, n int) error {
	var b bytes.Buffer
	line := strings.Repeat("the quick brown fox ", 5)[:99] + "\n"
	for range n {
		b.WriteString(line)
	}
	return os.WriteFile(name, b.Bytes(), 0o644)
}

func (r *Run) kcat(p peer.Peer, lines string) error {
	topic := load.Topic{Name: r.topic(), Partitions: 6}
	if err := load.CreateTopics(p.Addr(), topic); err != nil {
		return err
	}
	defer removeTopic(p, topic.Name)
	r.settle()
	in, err := os.Open(lines)
	if err != nil {
		return err
	}
	defer in.Close()
	cmd := exec.Command("kcat", "-P", "-b", p.Addr(), "-t", topic.Name, "-X", "acks=all", "-X", "linger.ms=5", "-X", "batch.size=65536",
		"-X", "queue.buffering.max.messages=1000000")
	cmd.Stdin = in
	at := time.Now()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, tail(out))
	}
	took := time.Since(at).Seconds()
	if err := checkArrived(peer.Cluster{p}, topic, r.foreignRecords()); err != nil {
		return err
	}
	r.add(report.Series{Row: "other-clients", Case: "kcat (librdkafka), 99 B, batch 64 KiB, 6 p", Metric: "throughput", Unit: "MB/s", System: p.Name()}, float64(r.foreignRecords())*99/1e6/took)
	return nil
}
