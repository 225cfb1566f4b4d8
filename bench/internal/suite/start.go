package suite

import (
	"fmt"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/disk"
	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// start measures the time from exec to the first acknowledgement: in an empty directory, after a
// clean stop, and after kill -9 with a lot of data.
func (r *Run) start() error {
	r.down()
	bytes, partitions := int64(10)<<30, 2000
	if r.short() {
		bytes, partitions = 1<<30, 200
	}
	for range r.rounds("start", r.o.Pairs) {
		for _, p := range r.brokers {
			if r.over("start on " + p.Name()) {
				return nil
			}
			if err := r.startClean(p); err != nil {
				r.fail("start on "+p.Name(), err)
			}
			p.Kill()
			peer.Remove(p)
		}
	}
	for range r.rounds("start after kill -9", r.o.Slow) {
		for _, p := range r.brokers {
			if r.over("start after kill -9 on " + p.Name()) {
				return nil
			}
			if err := r.startKilled(p, bytes, partitions); err != nil {
				r.fail("start after kill -9 on "+p.Name(), err)
			}
			p.Kill()
			peer.Remove(p)
		}
	}
	return nil
}

// startClean measures a first start, and one after a clean stop. That one has less to do: the metadata log
// and the topic exist. Tidemark then starts anew, with its program not in the page cache.
func (r *Run) startClean(p peer.Peer) error {
	topic, batch, err := r.startFirst(p, report.FirstStart)
	if err != nil {
		return err
	}
	p.Stop()
	at, err := p.Exec()
	if err != nil {
		return err
	}
	if err := r.addStart(p, report.CleanStart, at, topic, batch); err != nil {
		return err
	}
	program, ok := peer.Program(p)
	if !ok {
		return nil
	}
	p.Kill()
	if err := disk.Evict(program); err != nil {
		return err
	}
	_, _, err = r.startFirst(p, report.ColdStart)
	return err
}

// startFirst starts a node in an empty directory, creates a topic, and writes to it. Formatting Apache
// Kafka's directory does not count.
func (r *Run) startFirst(p peer.Peer, what string) (topic string, batch []byte, err error) {
	if err := peer.Reset(p); err != nil {
		return "", nil, err
	}
	r.settle()
	at := time.Now()
	if err := peer.Up(p); err != nil {
		return "", nil, err
	}
	if topic, batch, err = r.oneBatch(p, 1); err != nil {
		return "", nil, err
	}
	return topic, batch, r.addStart(p, what, at, topic, batch)
}

func (r *Run) addStart(p peer.Peer, what string, started time.Time, topic string, batch []byte) error {
	acked, err := load.AwaitAck(p.Addr(), topic, 1, batch, time.Minute)
	if err == nil {
		r.addLess(report.Series{Row: "start", Case: what, System: p.Name()}, "time", "s", acked.Sub(started).Seconds())
	}
	return err
}

func (r *Run) oneBatch(p peer.Peer, partitions int) (string, []byte, error) {
	topic := r.topic()
	if err := load.CreateTopics(p.Addr(), load.Topic{Name: topic, Partitions: partitions}); err != nil {
		return "", nil, err
	}
	b, err := load.Build(load.Shape{RecordBytes: 100, BatchBytes: 1, Codec: record.None}, 1)
	return topic, b.Bytes, err
}

func (r *Run) startKilled(p peer.Peer, bytes int64, partitions int) error {
	if err := peer.Start(p); err != nil {
		return err
	}
	topic, small, err := r.oneBatch(p, partitions)
	if err != nil {
		return err
	}
	batch, err := load.Build(load.Shape{RecordBytes: 1024, BatchBytes: 256 << 10, Codec: record.None}, 7)
	if err != nil {
		return err
	}
	if _, err := load.Saturate(load.SaturateOptions{
		Addr: p.Addr(), Topic: topic, Partitions: partitions, Conns: conns, InFlight: inFlight, Batch: batch,
		For: 5 * time.Minute, Limit: bytes,
	}); err != nil {
		return err
	}
	p.Kill()
	at, err := p.Exec()
	if err != nil {
		return err
	}
	one, err := load.AwaitAck(p.Addr(), topic, 1, small, 2*time.Minute)
	if err != nil {
		return err
	}
	all, err := load.AwaitAck(p.Addr(), topic, partitions, small, 2*time.Minute)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("kill -9 with %d GB, %d p", bytes>>30, partitions)
	r.add(report.Series{Row: "start", Case: what + ", first ack", Metric: "time", Unit: "s", System: p.Name(), Less: true}, one.Sub(at).Seconds())
	r.add(report.Series{Row: "start", Case: what + ", all acked", Metric: "time", Unit: "s", System: p.Name(), Less: true}, all.Sub(at).Seconds())
	return nil
}
