package replica

import (
	"sync"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// throttle is a partition.Throttle that all partitions of the broker share. Its mu is the last lock
// that is taken.
type throttle struct {
	// onTop is set if what producers write to a partition does not count (partition.Credit).
	onTop bool
	on    atomic.Bool // it has a rate

	mu   sync.Mutex
	core partition.Throttle
}

// setRate takes nil for no limit.
func (t *throttle) setRate(nowMs int64, rate *int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if rate != nil {
		t.core.SetRate(nowMs, *rate)
	}
	t.on.Store(rate != nil)
}

func (t *throttle) allow(nowMs int64, c *partition.Credit) (bytes int, holdMs int64) {
	var free int64
	if t.onTop {
		free = c.Bytes()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.core.Allow(nowMs, free)
}

func (t *throttle) pay(nowMs, bytes int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.core.Pay(nowMs, bytes)
}

// free returns how many bytes of a transfer need not be paid for.
func (t *throttle) free(c *partition.Credit, offsets, bytes int64) int64 {
	if free := c.Spend(offsets, bytes); t.onTop {
		return free
	}
	return 0
}

// direction has the two throttles of one way that a broker's bytes take: that of one of Kafka's
// settings, and that of replication.move.rate.
type direction struct {
	kafka, moves throttle
	bytes        atomic.Int64 // of moves and of named replicas, throttled or not
}

// choose returns the throttle of a replica that is behind, or nil. named says that Kafka's setting
// applies to it, and moving that it is being added.
func (d *direction) choose(named, moving bool) *throttle {
	switch {
	case named && d.kafka.on.Load():
		return &d.kafka
	case moving && d.moves.on.Load():
		return &d.moves
	}
	return nil
}

type throttles struct{ sent, fetched, copied direction }

func (t *throttles) init(c config.MovesConfig) {
	t.setRates(0, c)
	t.sent.moves.onTop, t.fetched.moves.onTop, t.copied.moves.onTop = true, true, true
}

// SetMoveRates changes the rates of the throttles. Transfers follow within half a second.
func (m *Manager) SetMoveRates(c config.MovesConfig) { m.throttles.setRates(m.opts.SteadyMs(), c) }

func (t *throttles) setRates(now int64, c config.MovesConfig) {
	var rate *int64
	if c.Rate > 0 {
		rate = &c.Rate
	}
	for d, kafka := range map[*direction]*int64{&t.sent: c.LeaderRate, &t.fetched: c.FollowerRate, &t.copied: c.DirRate} {
		d.kafka.setRate(now, kafka)
		d.moves.setRate(now, rate)
	}
}

// MovedBytes returns what this broker has sent to replicas that move or are named by a throttle, what
// it has fetched for such replicas, and what it has copied between its directories.
func (m *Manager) MovedBytes() (sent, fetched, copied int64) {
	t := &m.throttles
	return t.sent.bytes.Load(), t.fetched.bytes.Load(), t.copied.bytes.Load()
}

// outflow is what a leader has sent to a follower that is behind. Partition.mu guards it.
type outflow struct {
	credit partition.Credit
	// The last transfer. Only the next fetch shows how many offsets it had.
	paidTo     *throttle
	from, size int64
}

// allowance is what a leader may send to a follower now.
type allowance struct {
	counted bool      // see direction.bytes
	by      *throttle // nil: no limit
	bytes   int
	holdMs  int64 // if bytes is 0
}

// allowanceOf applies the leader's throttles to a follower that fetches at offset. The caller
// holds p.mu.
func (p *Partition) allowanceOf(nowMs int64, follower int32, offset, logEnd int64) allowance {
	s := p.core.StandingOf(nowMs, follower)
	a := allowance{counted: !s.InSync && (s.Adding || p.named.leader)}
	if s.Behind {
		a.by = p.m.throttles.sent.choose(p.named.leader, s.Adding)
	}
	if a.by == nil {
		delete(p.outflows, follower)
		return a
	}
	out := p.outflows[follower]
	if out == nil {
		if p.outflows == nil {
			p.outflows = map[int32]*outflow{}
		}
		out = &outflow{}
		p.outflows[follower] = out
	}
	out.credit.Grown(logEnd)
	if out.paidTo != nil {
		out.paidTo.pay(nowMs, -out.paidTo.free(&out.credit, offset-out.from, out.size))
		out.paidTo = nil
	}
	a.bytes, a.holdMs = a.by.allow(nowMs, &out.credit)
	return a
}

// sent pays for the records that a follower gets within its allowance.
func (p *Partition) sent(a allowance, follower int32, offset int64, sizeBytes int) {
	if a.counted {
		p.m.throttles.sent.bytes.Add(int64(sizeBytes))
	}
	if a.by == nil || sizeBytes == 0 {
		return
	}
	a.by.pay(p.m.opts.SteadyMs(), int64(sizeBytes))
	p.mu.Lock()
	defer p.mu.Unlock()
	if out := p.outflows[follower]; out != nil {
		out.paidTo, out.from, out.size = a.by, offset, int64(sizeBytes)
	}
}

// wholeBatches returns the length of r without a last batch that is cut short. That one would be sent
// and paid for twice. It matters only if batches are large, so wholeBatches gives up if they are many.
func wholeBatches(r wire.Range) int {
	const maxBatches, lengthEnd = 64, 12
	var header [lengthEnd]byte
	whole := 0
	for range maxBatches {
		if r.Len-whole < lengthEnd {
			return whole
		}
		if _, err := r.File.ReadAt(header[:], r.Pos+int64(whole)); err != nil {
			break // sending it will fail too
		}
		n := record.Batch(header[:]).LengthBytes()
		if n <= lengthEnd || n > r.Len-whole && whole == 0 {
			break // damage, which the follower reports
		}
		if n > r.Len-whole {
			return whole
		}
		whole += n
	}
	return r.Len
}
