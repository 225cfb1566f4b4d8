package lifecycle

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
)

// prefetchDivisor makes the next block load when a tenth of the current one is left (as
// in Kafka's RPCProducerIdManager).
const prefetchDivisor = 10

// allocationTimeout limits one attempt to get a block from the controller.
const allocationTimeout = 30 * time.Second

// idBlock is a range of ids. next is the first free one; end is not included.
type idBlock struct{ next, end int64 }

// ProducerIDs gives out producer ids from blocks of 1000, which the controller
// allocates. No id is given out twice: when the process stops, the rest of its block is
// lost.
type ProducerIDs struct {
	ch     Sender
	nodeID int32
	epoch  func() int64

	mu       sync.Mutex
	block    idBlock
	ahead    idBlock
	fetching bool
	arrived  chan struct{} // closed and replaced when a fetch has ended
	lastErr  error
}

// NewProducerIDs returns an allocator. epoch returns the broker epoch. The first block
// is fetched when it is needed.
func NewProducerIDs(ch Sender, nodeID int32, epoch func() int64) *ProducerIDs {
	return &ProducerIDs{ch: ch, nodeID: nodeID, epoch: epoch, arrived: make(chan struct{})}
}

// Next returns a new id. If no block is left, it waits for one. If ctx ends first or
// the controller refuses, it returns COORDINATOR_LOAD_IN_PROGRESS, which clients retry.
func (p *ProducerIDs) Next(ctx context.Context) (int64, error) {
	for {
		id, arrived := p.take()
		if arrived == nil {
			return id, nil
		}
		select {
		case <-arrived:
			p.mu.Lock()
			err := p.lastErr
			p.mu.Unlock()
			if err != nil {
				return 0, kerrors.Wrap(kerrors.CoordinatorLoadInProgress, err, "no producer id at the moment")
			}
		case <-ctx.Done():
			return 0, kerrors.Wrap(kerrors.CoordinatorLoadInProgress, ctx.Err(), "no producer id in time")
		}
	}
}

// TryNext is like Next, but returns false instead of waiting.
func (p *ProducerIDs) TryNext() (int64, bool) {
	id, arrived := p.take()
	return id, arrived == nil
}

// take returns an id, or else a channel that is closed when the fetch of a block has ended.
func (p *ProducerIDs) take() (id int64, arrived <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.block.next == p.block.end {
		p.block, p.ahead = p.ahead, idBlock{}
	}
	if p.block.next == p.block.end {
		p.fetchLocked()
		return 0, p.arrived
	}
	p.block.next++
	p.prefetchLocked()
	return p.block.next - 1, nil
}

func (p *ProducerIDs) prefetchLocked() {
	const blockLen = 1000
	if p.ahead.next == p.ahead.end && p.block.end-p.block.next < blockLen/prefetchDivisor {
		p.fetchLocked()
	}
}

func (p *ProducerIDs) fetchLocked() {
	if p.fetching {
		return
	}
	p.fetching = true
	go p.fetch()
}

func (p *ProducerIDs) fetch() {
	ctx, cancel := context.WithTimeout(context.Background(), allocationTimeout)
	defer cancel()
	block, err := p.allocate(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetching, p.lastErr = false, err
	if err == nil {
		p.ahead = block
	}
	close(p.arrived)
	p.arrived = make(chan struct{})
}

func (p *ProducerIDs) allocate(ctx context.Context) (idBlock, error) {
	req := kmsg.NewPtrAllocateProducerIDsRequest()
	req.BrokerID, req.BrokerEpoch = p.nodeID, p.epoch()
	resp, err := p.ch.Send(ctx, req)
	if err != nil {
		return idBlock{}, err
	}
	r, ok := resp.(*kmsg.AllocateProducerIDsResponse)
	if !ok {
		return idBlock{}, fmt.Errorf("allocate producer ids: answer of another kind")
	}
	if code := kerrors.Code(r.ErrorCode); code != kerrors.None {
		return idBlock{}, code
	}
	if r.ProducerIDStart < 0 || r.ProducerIDLen <= 0 || r.ProducerIDStart+int64(r.ProducerIDLen) < r.ProducerIDStart {
		return idBlock{}, fmt.Errorf("allocate producer ids: block of %d from %d", r.ProducerIDLen, r.ProducerIDStart)
	}
	return idBlock{r.ProducerIDStart, r.ProducerIDStart + int64(r.ProducerIDLen)}, nil
}
