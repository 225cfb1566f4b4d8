package load

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

const (
	// arrivingAtOnce is how many clients connect at the same time. More would overflow the
	// backlog of Apache Kafka's listener, which costs each of them a second.
	arrivingAtOnce = 40
	// patientMs is how long a fetch waits, which is the most that Tidemark allows.
	patientMs = 60_000
)

// Waiting is clients that each have a fetch waiting for the first record of partition 1.
type Waiting struct {
	login rig.Login
	topic string
	batch []byte
	conns []*Conn
}

// ConnectAndWait connects clients to a new topic with two partitions. Each asks for the versions and
// the metadata, and writes a full batch to partition 0. Then all send a fetch for partition 1.
func ConnectAndWait(login rig.Login, topic string, clients int) (*Waiting, error) {
	batch, err := Build(Shape{RecordBytes: 100, BatchBytes: 16 << 10}, 1)
	if err != nil {
		return nil, err
	}
	w := &Waiting{login: login, topic: topic, batch: batch.Bytes, conns: make([]*Conn, clients)}
	var g errgroup.Group
	for first := range arrivingAtOnce {
		g.Go(func() error {
			for i := first; i < clients; i += arrivingAtOnce {
				if err := w.connect(i); err != nil {
					return fmt.Errorf("client %d: %w", i+1, err)
				}
			}
			return nil
		})
	}
	err = g.Wait()
	fetch := Frame(fetchRequest(topic, map[int32]int64{1: 0}, 50<<20, 1<<20, patientMs))
	for i := 0; i < clients && err == nil; i++ {
		err = w.conns[i].Write(fetch)
	}
	if err != nil {
		w.Close()
		return nil, err
	}
	return w, nil
}

func (w *Waiting) connect(i int) error {
	c, err := DialAs(w.login.Addrs[0], w.login)
	if err != nil {
		return err
	}
	w.conns[i] = c
	if err := c.Do(&kmsg.ApiVersionsRequest{Version: 2}, kmsg.NewPtrApiVersionsResponse()); err != nil {
		return err
	}
	if err := awaitLeaders(c, Topic{Name: w.topic, Partitions: 2}); err != nil {
		return err
	}
	return ProduceOnce(c, w.topic, 1, w.batch)
}

// Wake writes the batch that the clients wait for. It fails unless each of them gets it, which
// shows that all were connected and waiting until now.
func (w *Waiting) Wake() error {
	writer, err := DialAs(w.login.Addrs[0], w.login)
	if err != nil {
		return err
	}
	defer writer.Close()
	if err := ProduceOnce(writer, w.topic, 2, w.batch); err != nil {
		return err
	}
	for i, c := range w.conns {
		resp := &kmsg.FetchResponse{Version: fetchVersion}
		b, err := c.Read()
		if err == nil {
			err = Decode(b, resp)
		}
		if err != nil {
			return fmt.Errorf("client %d: %w", i+1, err)
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 || len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
			return fmt.Errorf("client %d did not get the batch that it waited for", i+1)
		}
	}
	return nil
}

// Close closes the connections.
func (w *Waiting) Close() {
	for _, c := range w.conns {
		if c != nil {
			c.Close()
		}
	}
}
