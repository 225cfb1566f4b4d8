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

// pushParallel is the default of push. With rateParallel, HTTP alone may need all of a small machine.
const pushParallel = 16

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
	topic, backlog := r.topic(), r.topic()
	if err := errors.Join(fillForConsumers(p, topic), fillBacklog(p, backlog)); err != nil {
		return err
	}
	for range r.rounds("push", r.o.Pairs) {
		if r.over("push on " + p.Name()) {
			break
		}
		for _, concurrency := range []int{pushParallel, rateParallel} {
			if err := r.pushAgainstLibrary(p, topic, concurrency); err != nil {
				return err
			}
		}
		far, err := r.pushOnce(p, backlog, rateParallel)
		if err != nil {
			return err
		}
		r.add(report.Series{Row: "push", Case: "400 MB behind", Metric: "peak memory", Unit: "MiB", System: p.Name(), Less: true}, far.peakMiB)
	}
	return load.DeleteTopic(p.Addr(), backlog)
}

func (r *Run) pushAgainstLibrary(p peer.Peer, topic string, concurrency int) error {
	add := func(metric, unit string, value float64) {
		r.add(report.Series{
			Row: "push", Case: fmt.Sprint(concurrency, " at once"), Metric: metric, Unit: unit, System: p.Name(), Less: unit == "µs",
		}, value)
	}
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	library, err := rateOursWith(ctx, p.Addr(), topic, r.topic(), concurrency)
	if err != nil {
		return err
	}
	before := cpuSelf()
	got, err := r.pushOnce(p, topic, concurrency)
	if err != nil {
		return err
	}
	add("rate of the library", "records/s", library)
	add("rate of push", "records/s", got.rate)
	add("share of the library", "×", got.rate/library)
	add("CPU of push a record", "µs", got.cpuSeconds*1e6/rateRecords)
	add("CPU of the endpoint a record", "µs", (cpuSelf()-before)*1e6/rateRecords)
	return nil
}

type pushed struct{ rate, cpuSeconds, peakMiB float64 }

// pushOnce runs push with a new group until the endpoint has handled rateRecords.
func (r *Run) pushOnce(p peer.Peer, topic string, concurrency int) (pushed, error) {
	s := newStopwatch()
	endpoint := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		s.work()
	}))
	defer endpoint.Close()
	var process rig.Process
	if err := process.Exec(r.o.Binary, "push", topic, "-b", p.Addr(), "--group", r.topic(), "--to", endpoint.URL,
		"--concurrency", strconv.Itoa(concurrency), "--quarantine", "none"); err != nil {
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
