package floor

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
)

// disk keeps all that a journal has written.
type disk struct {
	mu      sync.Mutex
	written []byte
	err     error
}

func (d *disk) journal() *Journal {
	return &Journal{idleWriters: 1, writeDurably: func(blocks []byte, _ int64) error {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.written = append(d.written, blocks...)
		return d.err
	}}
}

func (d *disk) has(value []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return bytes.Contains(d.written, value)
}

func serve(t *testing.T, s *Server) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { _ = s.Serve(l) }()
	return l.Addr().String()
}

func startFloor(t *testing.T, disks *[3]disk) (addr string) {
	followers := []string{serve(t, &Server{Journal: disks[1].journal()}), serve(t, &Server{Journal: disks[2].journal()})}
	addr = serve(t, &Server{Journal: disks[0].journal(), Followers: followers})
	if err := load.CreateTopics(addr, load.Topic{Name: "t", Partitions: 1}); err != nil {
		t.Fatal(err)
	}
	return addr
}

func TestAnAcknowledgedRecordIsInEveryJournal(t *testing.T) {
	var disks [3]disk
	addr := startFloor(t, &disks)
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(1024), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	const records = 200
	var acked sync.WaitGroup
	for i := range records {
		acked.Add(1)
		client.Produce(t.Context(), &kgo.Record{Topic: "t", Value: bytes.Repeat([]byte{byte(i + 1)}, 300)}, func(r *kgo.Record, err error) {
			defer acked.Done()
			if err != nil || r.Offset != int64(i) || !disks[0].has(r.Value) || !disks[1].has(r.Value) || !disks[2].has(r.Value) {
				t.Errorf("record %d was acknowledged at offset %d with %v, or before it was in every journal", i, r.Offset, err)
			}
		})
	}
	acked.Wait()
	if ends, err := load.Ends(addr, "t", 1); err != nil || ends[0] != records {
		t.Errorf("the log ends at %v (%v), want %d", ends, err, records)
	}
}

func TestAFailedWriteOnAnyNodeIsNotAcknowledged(t *testing.T) {
	for failed := range 3 {
		var disks [3]disk
		disks[failed].err = errors.New("the disk has failed")
		c, err := load.Dial(startFloor(t, &disks))
		if err != nil {
			t.Fatal(err)
		}
		if err := load.ProduceOnce(c, "t", 1, []byte("batch")); err == nil {
			t.Errorf("acknowledged although node %d could not write", failed+1)
		}
		c.Close()
	}
}
