package log

import (
	"math"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// bytesPerProducer is what a log was measured to need for one producer id.
	bytesPerProducer = 160
	// countProducersMs is how often a node with a budget counts them.
	countProducersMs = 2000
	// quietProducerMs is the longest default of delivery.timeout.ms among the clients. A producer that has been quiet for so
	// long repeats no batch, so forgetting it causes no duplicate.
	quietProducerMs = 5 * 60_000
)

var errTooManyProducers = kerrors.New(kerrors.RequestTimedOut,
	"nothing was written, because the node's memory for producer ids is used up; reuse producers, or raise node.memory.bytes")

// producerBudget limits the producer ids that all logs remember together. When it is three quarters full, quiet producers
// are forgotten early. When it is full, a producer that is new to a partition has to try again. Followers take all.
type producerBudget struct {
	limit int64
	// known is the last count, and the producers that were admitted since.
	known   atomic.Int64
	refused atomic.Bool

	// Only Manager.run uses these.
	dueMs  int64
	warned bool
}

func newProducerBudget(sizeBytes int64) *producerBudget {
	if sizeBytes == 0 {
		return nil
	}
	return &producerBudget{limit: sizeBytes / bytesPerProducer}
}

// admitProducer refuses a client's producer that the log does not know, if there is no room. The caller holds mu.
func (l *Log) admitProducer(id int64, origin record.Origin) error {
	b := l.home.m.o.Budgets.producers
	if b == nil || origin != record.OriginClient {
		return nil
	}
	if _, isKnown := l.producers.Entry(id); isKnown {
		return nil
	}
	if b.known.Load() >= b.limit {
		b.refused.Store(true)
		return errTooManyProducers
	}
	b.known.Add(1)
	return nil
}

// countProducers corrects the budget's count if that is due, and returns when it is due again.
func (m *Manager) countProducers(uptimeMs int64) (dueMs int64) {
	b := m.o.Budgets.producers
	if b == nil {
		return math.MaxInt64
	}
	if uptimeMs >= b.dueMs {
		b.dueMs = uptimeMs + countProducersMs
		m.fitProducers(b)
	}
	return b.dueMs
}

func (m *Manager) fitProducers(b *producerBudget) {
	before, counted := b.known.Load(), int64(0)
	isShort := before > b.limit/4*3
	nowMs := m.o.Now()
	forgets := isShort && m.o.MayExpireProducers(nowMs)
	for _, l := range m.All() {
		l.mu.Lock()
		if forgets {
			l.producers.State.RemoveExpired(nowMs, quietProducerMs)
		}
		counted += int64(l.producers.Len())
		l.mu.Unlock()
	}
	b.known.Add(counted - before)
	refused := b.refused.Swap(false)
	if refused && !b.warned {
		m.o.Logger.Warn("new producers have to wait, because the memory for producer ids is used up; reuse producers, or raise node.memory.bytes",
			"producer_ids", counted)
	}
	b.warned = isShort && (b.warned || refused)
}
