package sim

import (
	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

const (
	clusterID    = "simulated"
	quorumTickMs = 100
)

// quorum is the model of what raft promises to the controller. Batches commit in order,
// and only while their leader reaches a majority. A new leader has all committed batches
// and any prefix of the others, and nobody gets an answer for those.
type quorum struct {
	w     *world
	state *image.State
	image *image.Image // what is committed

	leader      *process
	epoch       int32
	core        *controller.Core
	nextOffset  int64
	uncommitted []batch
	electionMs  int64 // when the voters give up a leader without a majority
}

type batch struct {
	records   []recordschema.MetadataRecord
	committed func() // may be nil
}

func newQuorum(w *world) *quorum {
	q := &quorum{w: w, state: image.NewState(image.Empty()), image: image.Empty()}
	features := controller.DefaultFeatures()
	if w.mirrors {
		features[formats.Feature] = formats.LevelOf(formats.Mirrors)
	}
	q.apply(controller.BootstrapRecords(controller.BootstrapInput{Features: features, MinISR: w.shape.minISR}))
	q.tick()
	return q
}

func (q *quorum) hasMajority(p *process) bool {
	if !p.running() {
		return false
	}
	votes := 0
	for _, v := range q.w.voters {
		if v.process.running() && q.w.reaches(p.node, v) && q.w.reaches(v, p.node) {
			votes++
		}
	}
	return votes > len(q.w.voters)/2
}

func (q *quorum) tick() {
	w := q.w
	w.after(quorumTickMs, q.tick)
	if q.hasMajority(q.leader) {
		q.electionMs = w.nowMs + w.between(100, 2000)
		q.commit()
	} else if w.nowMs >= q.electionMs {
		q.elect(pick(w, w.voters...).process)
	}
	if q.leader.running() && w.nowMs >= q.core.NextTickMs() {
		propose(q, q.core.Tick(w.nowMs), nil)
	}
	if q.leader.running() && w.shape.probing {
		q.probe(pick(w, w.brokers...))
	}
}

// probe fences a broker that is down, or that only seems so to the controller.
func (q *quorum) probe(n *node) {
	b, ok := q.image.Cluster.Broker(n.id)
	if ok && !b.Fenced && (n.process == nil || !q.w.reaches(q.leader.node, n)) {
		propose(q, q.core.BrokerGone(b.ID, b.Epoch), nil)
	}
}

func (q *quorum) elect(p *process) {
	if !q.hasMajority(p) {
		return
	}
	q.w.note("n%d is the controller", int64(p.node.id))
	for _, b := range q.uncommitted[:q.w.rng.IntN(len(q.uncommitted)+1)] {
		q.apply(b.records)
	}
	opts := controller.Options{Node: config.Node{NodeID: p.node.id}, ClusterID: clusterID, Config: config.Defaults().Controller}
	opts.Config.SessionTimeoutMs, opts.Config.ImbalanceCheckIntervalSeconds = q.w.shape.sessionMs, 20
	q.leader, q.uncommitted, q.nextOffset = p, nil, q.image.Offset+1
	q.epoch++
	q.core = controller.New(q.image, opts, q.w.nowMs)
}

// propose does with the result of a command what quorumcontroller does. Records that need
// not be atomic get a batch each, so that a failover can come between any two.
func propose[T any](q *quorum, r controller.Result[T], answer func(T)) {
	var last batch
	for _, rec := range r.Records {
		q.w.must(q.core.Replay(rec, q.nextOffset))
		q.nextOffset++
		if !r.Atomic && len(last.records) > 0 {
			q.uncommitted, last = append(q.uncommitted, last), batch{}
		}
		last.records = append(last.records, rec)
	}
	if answer != nil {
		last.committed = func() { answer(r.Response) }
	}
	q.uncommitted = append(q.uncommitted, last)
	q.leader.after(q.w.between(1, 20), q.commit)
}

func (q *quorum) commit() {
	if !q.hasMajority(q.leader) {
		return
	}
	for _, b := range q.uncommitted {
		if len(b.records) > 0 {
			q.apply(b.records)
			for _, n := range q.w.brokers {
				q.publish(n)
			}
		}
		if b.committed != nil {
			b.committed()
		}
	}
	q.uncommitted = nil
}

// apply commits records. They go through their encoding, which must lose nothing.
func (q *quorum) apply(records []recordschema.MetadataRecord) {
	for _, rec := range records {
		parsed, err := recordschema.ParseFrame(recordschema.AppendFrame(nil, rec))
		q.w.must(err)
		q.w.must(q.state.Replay(parsed))
	}
	q.image = q.state.Image(q.image.Offset+int64(len(records)), q.epoch)
	for _, t := range q.w.topics {
		t.checkMetadata(q.image)
	}
}

// publish sends the committed image to a broker. One that misses an image gets its changes
// together with those of the next.
func (q *quorum) publish(n *node) {
	w, p, im := q.w, n.process, q.image
	q.leader.send(p, func() {
		delayMs := w.between(0, 30)
		if w.nowMs < n.slowMetadataUntilMs {
			delayMs = w.between(500, 4000)
		}
		p.after(delayMs, func() { p.broker.apply(im) })
	})
}

// ask sends a command to the active controller. done gets nil if there is no answer.
func ask[R any](from *process, command func(*controller.Core) controller.Result[*R], done func(*R)) {
	q := from.w.quorum
	to := q.leader
	call(from, to, func(answer func(*R)) {
		if q.leader != to {
			answer(nil)
			return
		}
		propose(q, command(q.core), answer)
	}, done)
}

// administer runs an operator's command, if there is a controller.
func administer[T any](w *world, command func(*controller.Core) controller.Result[T]) {
	if q := w.quorum; q.leader.running() {
		propose(q, command(q.core), nil)
	}
}
