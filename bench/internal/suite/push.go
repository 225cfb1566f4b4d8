package suite

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"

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
	concurrencies := []int{pushParallel, rateParallel}
	if r.o.Brief {
		concurrencies = []int{rateParallel}
	}
	for range r.rounds("push", r.o.Pairs) {
		if r.over("push on " + p.Name()) {
			break
		}
		for _, concurrency := range concurrencies {
			if err := r.pushAgainstLibrary(p, topic, concurrency); err != nil {
				return err
			}
		}
		far, err := r.pushOnce(p, backlog, rateParallel, serveBare)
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
			Row: "push", Case: fmt.Sprint(concurrency, " at once"), Metric: metric, Unit: unit, System: p.Name(), Less: unit == "µs" || unit == "ms",
		}, value)
	}
	ctx, cancel := context.WithTimeout(context.Background(), rateTimeout)
	defer cancel()
	s := newStopwatch()
	library, err := rateOursWith(ctx, p.Addr(), topic, r.topic(), concurrency, s)
	if err != nil {
		return err
	}
	add("rate of the library", "records/s", library)
	add("work in the library", "ms", s.workMs())
	for _, e := range []struct {
		name  string
		serve endpoint
	}{{"bare", serveBare}, {"net/http", serveHTTP}} {
		before := cpuSelf()
		got, err := r.pushOnce(p, topic, concurrency, e.serve)
		if err != nil {
			return err
		}
		add("rate of push, "+e.name, "records/s", got.rate)
		add("share of the library, "+e.name, "×", got.rate/library)
		add("work in the endpoint, "+e.name, "ms", got.workMs)
		add("CPU of push a record, "+e.name, "µs", got.cpuSeconds*1e6/rateRecords)
		add("CPU of the endpoint a record, "+e.name, "µs", (cpuSelf()-before)*1e6/rateRecords)
	}
	return nil
}

// endpoint answers the requests of a listener until that is closed.
type endpoint func(l net.Listener, work func())

func serveHTTP(l net.Listener, work func()) {
	_ = http.Serve(l, http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body)
		work()
	}))
}

// serveBare reads only where a request ends. A real server takes as much CPU as push does, and on a
// small machine takes it away from push.
func serveBare(l net.Listener, work func()) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for in := bufio.NewReader(conn); skipRequest(in) == nil; {
				work()
				_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n") // or else the next read fails
			}
		}()
	}
}

func skipRequest(in *bufio.Reader) error {
	for length := 0; ; {
		line, err := in.ReadSlice('\n')
		if number, ok := bytes.CutPrefix(line, []byte("Content-Length: ")); ok {
			length, err = strconv.Atoi(string(bytes.TrimSpace(number)))
		}
		if err != nil {
			return err
		}
		if string(line) == "\r\n" {
			_, err = in.Discard(length)
			return err
		}
	}
}

type pushed struct{ rate, workMs, cpuSeconds, peakMiB float64 }

// pushOnce runs push with a new group until the endpoint has handled rateRecords.
func (r *Run) pushOnce(p peer.Peer, topic string, concurrency int, serve endpoint) (pushed, error) {
	s := newStopwatch()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return pushed{}, err
	}
	defer l.Close()
	go serve(l, s.work)
	var process rig.Process
	if err := process.Exec(r.o.Binary, "push", topic, "-b", p.Addr(), "--group", r.topic(), "--to", "http://"+l.Addr().String(),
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
	peak, err := peer.StatusMiB(process.Pid(), "VmHWM")
	return pushed{rate, s.workMs(), cpu, peak}, errors.Join(cpuErr, err)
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
