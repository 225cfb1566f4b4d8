package suite

import (
	"encoding/json"
	"errors"
	"os/exec"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/queuework"
)

// slowBacklog is more than 200 workers can take before each has met a slow record.
const slowBacklog = 205 * slowEvery

// startQueueSystems starts and warms all systems. The brokers end with down, and RabbitMQ with stop. Tidemark
// runs in strict only: it fsyncs accepts at every level of durability.
func (r *Run) startQueueSystems(nodes int) (systems []queueSystem, stop func()) {
	rabbit := &rabbitSystem{}
	started := make(chan error, 1)
	if r.wanted(peer.RabbitQ) {
		if err := rabbit.prepare(r, nodes); err != nil {
			r.Out.Absent["RabbitMQ"] = err.Error()
		}
	}
	go func() { started <- rabbit.start() }() // meanwhile Apache Kafka gets warm
	for _, p := range r.brokers {
		if p.Name() == peer.Replicated {
			continue
		}
		s, err := r.startShares(p, nodes)
		if err != nil {
			r.fail("queues, start of "+p.Name(), err)
			continue
		}
		systems = append(systems, s)
	}
	if err := <-started; err != nil {
		r.fail("queues, start of RabbitMQ", err)
	} else if rabbit.node != nil {
		systems = append(systems, rabbit)
	}
	return systems, func() {
		if node := r.rabbitNode.Swap(nil); node != nil {
			node.Stop()
		}
	}
}

// shareSystem is Tidemark or Apache Kafka. Its queues are new groups on the same few topics.
type shareSystem struct {
	peer.Cluster
	r      *Run
	topics map[backlog]fetched
}

type backlog struct{ records, batch int }

func (r *Run) startShares(p peer.Peer, nodes int) (s *shareSystem, err error) {
	s = &shareSystem{Cluster: peer.Cluster{p}, r: r, topics: map[backlog]fetched{}}
	if nodes == 1 {
		r.running, err = append(r.running, p), peer.Start(p)
	} else {
		s.Cluster, err = r.startCluster(p)
	}
	if err != nil {
		return nil, err
	}
	return s, r.untilWarm(p, jvmWarmTime, func() (float64, error) {
		single, err1 := workQueues(s, queuework.Plan{Workers: 16, Batch: 1, For: 2 * time.Second})
		batched, err2 := workQueues(s, queuework.Plan{Workers: 16, Batch: 500, For: time.Second})
		return single.perSecond + batched.perSecond/500, errors.Join(err1, err2) // requests
	})
}

func (s *shareSystem) queue(p queuework.Plan, records int) (queue, error) {
	switch {
	case records > 0:
	case p.Batch > 1:
		records = 1_000_000
	case p.SlowEvery > 0 && s.Name() != peer.Kafka: // which stops 2,000 records behind a slow one
		records = slowBacklog
	default:
		records = 30_000
	}
	f, err := s.cachedTopic(backlog{records, p.Batch})
	if err != nil {
		return queue{}, err
	}
	q, err := load.NewQueue(f.p.Addr(), s.r.topic(), f.topic, queueRecordBytes)
	// The last accepts are confirmed only when their fetches have waited in vain.
	return queue{measured: records - min(records/10, 2*p.Workers*p.Batch), work: q.Work}, err
}

// cachedTopic returns the topic of a backlog. It is in the page cache, like a quorum queue that has just been filled.
func (s *shareSystem) cachedTopic(b backlog) (f fetched, err error) {
	f, filled := s.topics[b]
	if !filled {
		f = fetched{p: s.Cluster[0], ends: []int64{int64(b.records)}}
		if f.topic, err = s.r.ledTopic(s.Cluster, 0, 1); err != nil {
			return f, err
		}
		if err := load.FillQueue(f.p.Addr(), f.topic, b.records, b.batch, queueRecordBytes); err != nil {
			return f, err
		}
		s.topics[b] = f
	}
	return f, f.cache()
}

func (s *shareSystem) pids() (pids []int) {
	for _, p := range s.Cluster {
		pids = append(pids, p.PID())
	}
	return pids
}

func (s *shareSystem) restart() error {
	s.Cluster[0].Kill()
	return peer.Up(s.Cluster[0])
}

// rabbitSystem is RabbitMQ with one quorum queue, which is filled anew for each measure.
type rabbitSystem struct {
	client string
	node   *peer.RabbitMQ // nil if it cannot run
	nodes  int
}

func (s *rabbitSystem) prepare(r *Run, nodes int) (err error) {
	if s.node, s.client, err = r.newRabbit(); err == nil {
		s.nodes = nodes
		r.rabbitNode.Store(s.node)
	}
	return err
}

func (s *rabbitSystem) start() error {
	if s.node == nil {
		return nil
	}
	err := s.node.Start()
	for n := 1; n < s.nodes && err == nil; n++ {
		err = s.node.Grow()
	}
	return err
}

func (s *rabbitSystem) Name() string   { return peer.RabbitQ }
func (s *rabbitSystem) pids() []int    { return s.node.PIDs() }
func (s *rabbitSystem) restart() error { return s.node.Up() }

// queue has batches measured to the end: workers may hold the whole backlog at once.
func (s *rabbitSystem) queue(p queuework.Plan, records int) (queue, error) {
	const name = "jobs"
	switch {
	case records > 0:
	case p.SlowEvery > 0:
		records = slowBacklog
	case p.Batch > 1:
		records = 60_000
	default:
		records = min(30_000, 5000*p.Workers)
	}
	_, err := outputOf(exec.Command(s.client, "fill", s.node.AMQP(), name, strconv.Itoa(records), strconv.Itoa(queueRecordBytes)))
	return queue{measured: records, whole: p.Batch > 1, work: func(p queuework.Plan) (got queuework.Result, err error) {
		plan, err := json.Marshal(p)
		if err != nil {
			return got, err
		}
		out, err := outputOf(exec.Command(s.client, "work", s.node.AMQP(), name, string(plan)))
		if err == nil {
			err = json.Unmarshal(out, &got)
		}
		return got, err
	}}, err
}
