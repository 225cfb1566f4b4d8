package sharefetch

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// ackTimeout is how long a response waits for its acknowledgements. They may be stored later all the same.
const ackTimeout = 20 * time.Second

// Request is a ShareFetch or a ShareAcknowledge.
type Request struct {
	Group  string
	Holder sharepartition.Holder
	Epoch  int32
	// Owner is the name of the client, or its address if it has not logged in. Owners share the sessions evenly.
	Owner string
	// Gone is closed when the connection has ended.
	Gone <-chan struct{}
	// Add and Forget change the partitions of the session.
	Add, Forget []types.PartitionKey
	Acks        []Acks
	MayRenew    bool
	// Fetch is nil if the request takes no records.
	Fetch *Limits
	// MayRead says whether the client may read a topic. It is called only until Serve returns.
	MayRead func(topic string) bool
}

// Acks are the acknowledgements for one partition.
type Acks struct {
	Partition types.PartitionKey
	List      []sharepartition.Ack
}

// Limits say how much a fetch takes, and how long it waits for it.
type Limits struct {
	MaxWait            time.Duration
	MinBytes, MaxBytes int
	MaxRecords         int64
	BatchSize          int64
	Exact              bool
	// Admit, if not nil, is asked before records of at most that size are acquired. If it refuses, the fetch ends. It must
	// not block. It is called by one goroutine at a time, and not after the response.
	Admit func(sizeBytes int) bool
}

// Answer is the response for one partition.
type Answer struct {
	TP          types.TopicIDPartition // without a topic if the id is unknown
	Err, AckErr error
	// Records has the batches with the acquired offsets. The receiver releases it.
	Records  wire.Payload
	Acquired []sharepartition.Acquired
}

// Response has the partitions with records, an error or acknowledgements; when a session opens, all of them.
type Response struct {
	LockMs  int64
	Answers []*Answer
}

// request is a Request until it is answered.
type request struct {
	m        *Manager
	session  *session
	settings *settings
	wanted   []types.PartitionKey
	listAll  bool

	mu       sync.Mutex
	done     func(Response) // nil once it was called
	parts    []*part
	left     Limits
	fetching bool
	acquired bool
	// pending counts the acknowledgements that are not stored yet, and Serve itself.
	pending             int
	waitTimer, ackTimer *time.Timer
}

// part is one partition of a request.
type part struct {
	Answer
	refused       error // keeps the request from the partition
	fetch         bool
	acked, acking bool
	awaited       *queue
}

// Serve applies the acknowledgements of a request before it returns, and calls done once, when they are
// stored and the fetch is over. If it returns an error, the request was refused as a whole, and done is not
// called. Call it for the requests of a connection in their order.
func (m *Manager) Serve(in *Request, done func(Response)) error {
	r := &request{m: m, done: done, pending: 1, listAll: in.Epoch == sharepartition.OpenEpoch}
	r.mu.Lock() // the session can be ended as soon as it has r
	before, err := m.enter(r, in)
	if err != nil {
		r.mu.Unlock()
		return err
	}
	acked := r.plan(in)
	r.mu.Unlock()
	before.stopFetching() // responses leave in order, so this one would wait for it
	for i, p := range acked {
		r.acknowledge(p, in, in.Acks[i].List)
	}
	if in.Epoch == sharepartition.CloseEpoch {
		m.end(r.session)
	}
	r.attempt()
	r.change(func() {
		if r.pending--; r.pending > 0 {
			r.ackTimer = time.AfterFunc(ackTimeout, r.giveUpAcks)
		}
		if r.fetching && r.left.MaxWait > 0 {
			r.waitTimer = time.AfterFunc(r.left.MaxWait, r.lastAttempt)
		}
	})
	if in.Fetch != nil && in.Fetch.MaxWait <= 0 {
		r.lastAttempt()
	}
	return nil
}

// plan makes the parts, and returns that of each of in.Acks. The caller holds r.mu.
func (r *request) plan(in *Request) (acked []*part) {
	parts, readable := map[types.PartitionKey]*part{}, map[string]bool{}
	partOf := func(k types.PartitionKey) *part {
		if p := parts[k]; p != nil {
			return p
		}
		p := &part{Answer: Answer{TP: types.TopicIDPartition{TopicID: k.TopicID, Partition: k.Partition}}, refused: kerrors.UnknownTopicID}
		if t, ok := r.settings.im.Topics.ByID(k.TopicID); ok {
			if _, asked := readable[t.Name]; !asked {
				readable[t.Name] = in.MayRead(t.Name)
			}
			if p.TP.Topic, p.refused = t.Name, nil; !readable[t.Name] {
				p.refused = kerrors.TopicAuthorizationFailed
			} else if k.Partition < 0 || int(k.Partition) >= len(t.Partitions) {
				p.refused = kerrors.UnknownTopicOrPartition
			}
		}
		parts[k], r.parts = p, append(r.parts, p)
		return p
	}
	for _, k := range r.wanted {
		partOf(k).fetch = true
	}
	if r.fetching = len(r.wanted) > 0; r.fetching {
		r.left = *in.Fetch
	}
	for _, a := range in.Acks {
		acked = append(acked, partOf(a.Partition))
	}
	return acked
}

func (r *request) acknowledge(p *part, in *Request, acks []sharepartition.Ack) {
	twice := false
	r.change(func() {
		if twice = p.acked; twice {
			p.AckErr = kerrors.New(kerrors.InvalidRequest, "the request names the partition twice")
			return
		}
		p.acked, p.acking = true, true
		r.pending++
	})
	if twice {
		return
	}
	done := func(err error) { r.change(func() { r.settle(p, err) }) }
	err := cmp.Or(p.refused, sharepartition.CheckAcks(acks, in.MayRenew))
	if err != nil || len(acks) == 0 {
		done(err)
		return
	}
	q, err := r.m.use(r.session, p.TP)
	if err != nil {
		done(err)
		return
	}
	q.acknowledge(in.Holder.Member, r.settings, acks, done)
}

// settle notes the outcome of a partition's acknowledgements, unless it has one. The caller holds r.mu.
func (r *request) settle(p *part, err error) {
	if p.acking {
		p.acking, p.AckErr = false, cmp.Or(p.AckErr, err)
		r.pending--
	}
}

func (r *request) giveUpAcks() {
	r.change(func() {
		for _, p := range r.parts {
			r.settle(p, kerrors.New(kerrors.RequestTimedOut, "the acknowledgement is not stored yet; the records may be delivered again"))
		}
	})
}

// change calls do with r.mu held, and answers if nothing is left to wait for.
func (r *request) change(do func()) {
	r.mu.Lock()
	do()
	done := r.done
	if r.fetching || r.pending > 0 || done == nil {
		r.mu.Unlock()
		return
	}
	r.done = nil
	resp := Response{LockMs: r.settings.queue.LockMs}
	for _, p := range r.parts {
		if r.listAll || p.acked || p.Err != nil || len(p.Acquired) > 0 {
			resp.Answers = append(resp.Answers, &p.Answer)
		}
	}
	for _, t := range []*time.Timer{r.waitTimer, r.ackTimer} {
		if t != nil {
			t.Stop()
		}
	}
	r.mu.Unlock()
	done(resp)
}

// attempt takes what the queues have, and ends the fetch if that is anything.
func (r *request) attempt() { r.change(func() { r.try(r.left.MinBytes) }) }

// lastAttempt ends the fetch with what there is.
func (r *request) lastAttempt() {
	r.change(func() {
		r.try(0)
		r.endFetch()
	})
}

// stopFetching ends the fetch without records. r may be nil.
func (r *request) stopFetching() {
	if r != nil {
		r.change(r.endFetch)
	}
}

// endFetch is called with r.mu held.
func (r *request) endFetch() {
	r.fetching = false
	for _, p := range r.parts {
		if p.awaited != nil {
			p.awaited.unawait(r)
			p.awaited = nil
		}
	}
}

// full reports whether the fetch may take no more. One that asks for no bytes gets nothing, as in
// SharePartitionManager.processShareFetch. Any other gets its first batch, however large that is.
func (r *request) full() bool { return r.left.MaxRecords <= 0 || r.left.MaxBytes <= 0 }

// try is attempt for a caller that holds r.mu. It acquires nothing until there are minBytes.
func (r *request) try(minBytes int) {
	if !r.fetching {
		return
	}
	failed, bytes := false, 0
	for _, p := range r.parts {
		if !p.fetch {
			continue
		}
		if p.Err = r.bind(p); p.Err != nil {
			failed = true
		} else if minBytes > 1 && bytes < minBytes {
			bytes += p.awaited.available(r, minBytes)
		}
	}
	if minBytes > 1 && bytes < minBytes && !failed {
		return
	}
	for _, p := range r.parts {
		if p.awaited == nil || p.Err != nil || r.full() {
			continue
		}
		if err := p.awaited.deliver(r, &p.Answer); err != nil && len(p.Acquired) == 0 {
			p.Err, failed = err, true
		}
	}
	if failed || r.acquired || r.full() {
		r.endFetch()
	}
}

// bind makes r wait at the queue of p, or returns the error for p. It waits there before it looks for
// records, so that it misses no change. The caller holds r.mu.
func (r *request) bind(p *part) error {
	if p.refused != nil {
		return p.refused
	}
	if p.awaited == nil || errors.Is(context.Cause(p.awaited.life), errReplaced) {
		q, err := r.m.use(r.session, p.TP)
		if err != nil {
			return err
		}
		p.awaited = q
		q.await(r)
	}
	return context.Cause(p.awaited.life)
}
