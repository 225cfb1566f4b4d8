package suite

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// The backlog is several times the memory that push may take.
const (
	backlogRecords = 100_000
	backlogBytes   = 4096
)

// push compares "tidemark push" to a local endpoint with the library, on the work of the row
// consumers. Then it lets push begin far behind, with large records, to see its memory.
func (r *Run) push() error {
	r.up()
	for _, p := range r.running {
		if isCeiling(p) || p.Name() == peer.Strict { // reading does not wait for fsyncs
			continue
		}
		if err := r.pushOn(p); err != nil {
			r.fail("push on "+p.Name(), err)
		}
	}
	return nil
}

func (r *Run) pushOn(p peer.Peer) error {
	add := func(client, metric, unit string, value float64) {
		r.add(report.Series{Row: "push", Case: client, Metric: metric, Unit: unit, System: p.Name(), Less: unit == "MiB" || metric == rateCPU}, value)
	}
	topic, backlog := r.topic(), r.topic()
	if err := errors.Join(fillForConsumers(p, topic), fillBacklog(p, backlog)); err != nil {
		return err
	}
	for range r.rounds("push", r.o.Pairs) {
		if r.over("push on " + p.Name()) {
			break
		}
		ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
		library, err := rateOurs(ctx, p.Addr(), topic, r.topic())
		cancel()
		if err != nil {
			return err
		}
		near, err := r.pushOnce(p, topic)
		if err != nil {
			return err
		}
		far, err := r.pushOnce(p, backlog)
		if err != nil {
			return err
		}
		add("package consumer", "rate", "records/s", library)
		add("push", "rate", "records/s", near.rate)
		add("push", "share of the library", "×", near.rate/library)
		add("push", rateCPU, "µs", near.cpuSeconds*1e6/rateRecords)
		add("push", "peak memory", "MiB", near.peakMiB)
		add("push, 400 MB behind", "peak memory", "MiB", far.peakMiB)
	}
	return load.DeleteTopic(p.Addr(), backlog)
}

type pushed struct{ rate, cpuSeconds, peakMiB float64 }

// pushOnce runs push with a new group until the endpoint has handled rateRecords.
func (r *Run) pushOnce(p peer.Peer, topic string) (pushed, error) {
	s := newStopwatch()
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		s.work()
	}))
	defer endpoint.Close()
	var process rig.Process
	if err := process.Exec(r.o.Binary, "push", topic, "-b", p.Addr(), "--group", r.topic(), "--to", endpoint.URL,
		"--concurrency", strconv.Itoa(rateParallel), "--quarantine", "none"); err != nil {
		return pushed{}, err
	}
	defer process.Terminate()
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	rate, err := s.rate(ctx)
	if err != nil {
		return pushed{}, fmt.Errorf("%w\n%s", err, process.Tail(10))
	}
	cpu, cpuErr := peer.CPUSeconds(process.Pid())
	peak, err := peakMiB(process.Pid())
	return pushed{rate, cpu, peak}, errors.Join(cpuErr, err)
}

// peakMiB returns the most resident memory that a process has had.
func peakMiB(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	var kib float64
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(rest, &kib)
	return kib / 1024, err
}

// fillBacklog writes records that compress to about a quarter, as text does.
func fillBacklog(p peer.Peer, topic string) error {
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: ratePartitions}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	cl, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.DefaultProduceTopic(topic))
	if err != nil {
		return err
	}
	defer cl.Close()
	sent := kgo.AbortingFirstErrPromise(cl)
	for i := range backlogRecords {
		value := make([]byte, backlogBytes)
		_, _ = rand.Read(value[:backlogBytes/4])
		cl.Produce(ctx, &kgo.Record{Key: []byte("k" + strconv.Itoa(i%rateKeys)), Value: value}, sent.Promise())
	}
	return sent.Err()
}
