package load

import (
	"cmp"
	"context"
	"errors"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
)

// SteadyOptions configure Steady. Partitions must be a multiple of Conns.
type SteadyOptions struct {
	Addr           string
	Topic          string
	Partitions     int
	Conns          int
	InFlight       int // on each connection
	Batch          Batch
	BytesPerSecond float64
	For            time.Duration
}

// Steady is OpenLoop for high rates. Each connection has its own partitions, and a request has a prepared
// batch for each of them. The connections take turns at fixed times, and one consumer reads all partitions.
// Produce counts requests, and EndToEnd batches. Nobody else may write to the topic meanwhile.
func Steady(o SteadyOptions) (*Latencies, error) {
	from, err := Ends(o.Addr, o.Topic, o.Partitions)
	if err != nil {
		return nil, err
	}
	consumer, err := newReader(o.Addr, o.Topic, from)
	if err != nil {
		return nil, err
	}
	defer consumer.c.Close()
	s := newSteady(o)
	for range o.Conns {
		c, err := Dial(o.Addr)
		if err != nil {
			return nil, err
		}
		defer c.Close()
		s.conns = append(s.conns, c)
	}
	g, ctx := errgroup.WithContext(context.Background())
	s.begin = time.Now().Add(50 * time.Millisecond)
	g.Go(func() error { return s.produce(ctx) })
	g.Go(func() error { return s.consume(ctx, consumer, from) })
	return &s.lat, g.Wait()
}

type steady struct {
	o        SteadyOptions
	perConn  int           // partitions
	gap      time.Duration // between two requests, whichever connection they take
	requests int64         // of each connection
	conns    []*Conn
	begin    time.Time
	lat      Latencies // Produce and Sent belong to the producer, the rest to the consumer
}

func newSteady(o SteadyOptions) *steady {
	s := &steady{o: o, perConn: o.Partitions / o.Conns}
	s.gap = time.Duration(float64(s.perConn*len(o.Batch.Bytes)) / o.BytesPerSecond * float64(time.Second))
	s.requests = int64(o.For / (s.gap * time.Duration(o.Conns)))
	return s
}

// due returns when a connection should send its request with this number.
func (s *steady) due(conn int, request int64) time.Time {
	return s.begin.Add(time.Duration(request*int64(s.o.Conns)+int64(conn)) * s.gap)
}

// produce sends for all connections, because each goroutine that sleeps precisely takes a thread.
func (s *steady) produce(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	slots := make([]chan struct{}, len(s.conns))
	waits := make([][]time.Duration, len(s.conns))
	for conn, c := range s.conns {
		slots[conn] = make(chan struct{}, s.o.InFlight-1) // the reader holds one more
		g.Go(func() error {
			return acknowledge(c, slots[conn], func() {
				waits[conn] = append(waits[conn], time.Since(s.due(conn, int64(len(waits[conn])))))
			})
		})
	}
	err := s.send(ctx, slots)
	for conn, c := range s.conns {
		close(slots[conn])
		if err != nil {
			c.Close() // its reader may wait for the response to a request that was not sent
		}
	}
	err = cmp.Or(g.Wait(), err)
	for _, ofConn := range waits {
		addAll(&s.lat.Produce, ofConn)
	}
	return err
}

func addAll(h *latency.Histogram, all []time.Duration) {
	for _, d := range all {
		h.Add(d)
	}
}

func (s *steady) send(ctx context.Context, slots []chan struct{}) error {
	defer exactTimer()()
	ids := firstIDs(s.o.Partitions)
	var frames [][]byte
	for conn := range s.conns {
		frames = append(frames, Frame(produceRequest(s.o.Topic, ids[conn*s.perConn:][:s.perConn], s.o.Batch.Bytes)))
	}
	for request := range s.requests {
		for conn, c := range s.conns {
			for due := s.due(conn, request); time.Now().Before(due); {
				pause(time.Until(due))
			}
			select {
			case slots[conn] <- struct{}{}:
			case <-ctx.Done():
				return ctx.Err()
			}
			if err := c.Write(frames[conn]); err != nil {
				return err
			}
			s.lat.Sent += int64(s.perConn)
		}
	}
	return nil
}

// consume knows from the offset of a batch which request has carried it.
func (s *steady) consume(ctx context.Context, r *reader, from []int64) error {
	received := make([]int64, s.o.Partitions)
	progress := time.Now()
	for s.lat.Received < s.requests*int64(s.o.Partitions) && ctx.Err() == nil {
		n, err := r.fetch()
		if err != nil {
			return err
		}
		now := time.Now()
		if n > 0 {
			progress = now
		} else if now.Sub(progress) > 30*time.Second {
			return errors.New("the consumer got nothing for 30 s")
		}
		for p := range received {
			for batches := (r.next[int32(p)] - from[p]) / int64(s.o.Batch.Records); received[p] < batches; received[p]++ {
				s.lat.EndToEnd.Add(now.Sub(s.due(p/s.perConn, received[p])))
				s.lat.Received++
			}
		}
	}
	return nil
}
