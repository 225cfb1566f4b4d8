package log

import (
	"maps"
	"math"
	"slices"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	// newProducerBytes is what a log was measured to need for a producer with one batch.
	newProducerBytes = 36
	// countProducersMs is how often a node with a budget finds out what its producers take.
	countProducersMs = 2000
	// expireWhileShortMs is how often it looks for expired ones while memory is short, so that a lower
	// producer.id.expiration.ms soon helps.
	expireWhileShortMs = 20_000
)

var errTooManyProducers = kerrors.New(kerrors.RequestTimedOut,
	"nothing was written, because the node's memory is used up; reuse producers, lower producer.id.expiration.ms, or raise node.memory.bytes")

// producerBudget charges the producers of all logs to the node's memory. When that is used up, a producer that is new to
// a partition has to try again. Followers take all. None is forgotten early, because a client may retry for ever.
type producerBudget struct {
	node *memory.Budget
	// chargedBytes is the last count, and the producers that were admitted since.
	chargedBytes atomic.Int64

	// Only Manager.run uses these.
	countDueMs  int64
	expiryDueMs int64
}

func newProducerBudget(node *memory.Budget) *producerBudget {
	if node == nil {
		return nil
	}
	return &producerBudget{node: node}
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
	if !b.node.Grow(memory.Producers, newProducerBytes) {
		return errTooManyProducers
	}
	b.chargedBytes.Add(newProducerBytes)
	return nil
}

// countProducers corrects the budget's count if that is due, and returns when it is due again.
func (m *Manager) countProducers(uptimeMs int64) (dueMs int64) {
	b := m.o.Budgets.producers
	if b == nil {
		return math.MaxInt64
	}
	if uptimeMs < b.countDueMs {
		return b.countDueMs
	}
	if b.node.IsShort() && uptimeMs >= b.expiryDueMs {
		b.expiryDueMs = uptimeMs + expireWhileShortMs
		m.removeExpiredProducers()
	}
	correctionBytes := -b.chargedBytes.Load()
	for _, l := range m.All() {
		_, sizeBytes := l.Producers().size()
		correctionBytes += sizeBytes
	}
	b.chargedBytes.Add(correctionBytes)
	b.node.Add(memory.Producers, correctionBytes)
	b.countDueMs = uptimeMs + countProducersMs
	return b.countDueMs
}

// ProducersByTopic returns how many producers the logs of each topic remember, and what they take.
func (m *Manager) ProducersByTopic() []memory.Holder {
	topics := map[string]memory.Holder{}
	for _, l := range m.All() {
		count, sizeBytes := l.Producers().size()
		if count == 0 {
			continue
		}
		name := l.TopicPartition().Topic
		sum := topics[name]
		topics[name] = memory.Holder{Name: name, Count: sum.Count + count, SizeBytes: sum.SizeBytes + sizeBytes}
	}
	return slices.Collect(maps.Values(topics))
}

func (p Producers) size() (count, sizeBytes int64) {
	p.l.mu.Lock()
	defer p.l.mu.Unlock()
	return int64(p.l.producers.Len()), p.l.producers.SizeBytes()
}
