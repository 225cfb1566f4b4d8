package runtime

import (
	"context"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Each shard has charged its size to the node's budget: what its core counted last, and what was admitted since.
// Counting again and again means that no core has to report what it frees or reverts.
const (
	// countPause is the time between two counts, for each countedBytes that they walk through.
	countPause   = time.Second
	countedBytes = 16 << 20
	// holdersTimeout limits the wait for shards whose disk hangs.
	holdersTimeout = 2 * time.Second
)

// withFailover returns what an entry counts as. Abandoned ones fill all brokers alike, and a broker cannot refuse those of
// another. When one of three stops, each of the others loads half as much again, and that must not kill them too.
func withFailover(sizeBytes int64) int64 { return sizeBytes + sizeBytes/2 }

// sizes tells what each entry of a core counts as.
func (r *Runtime[S]) sizes(core S, tell func(name string, sizeBytes int)) {
	r.opts.Sizes(core, func(name string, sizeBytes int) { tell(name, int(withFailover(int64(sizeBytes)))) })
}

// Admit charges what a request is about to add to the shard of tp, or returns an error with the given code. A request that
// adds nothing is always admitted, and only what exists may use the budget's reserve. Call it in the request's operation.
func (r *Runtime[S]) Admit(tp types.TopicPartition, g coordinator.Growth, refusal kerrors.Code) error {
	if r.opts.Memory == nil || g.SizeBytes == 0 {
		return nil
	}
	if s := r.shard(tp); s == nil || s.admit(g) {
		return nil
	}
	return kerrors.New(refusal, "The coordinator has no memory left for %s. \"tidemark cluster describe\" says what uses it, and how to make room.", g.What)
}

func (s *shard[S]) admit(g coordinator.Growth) bool {
	take := s.r.opts.Memory.Grow
	if g.IsNew {
		take = s.r.opts.Memory.Admit
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state == closed {
		return true // its state is about to be dropped
	}
	sizeBytes := withFailover(g.SizeBytes)
	if !take(s.r.opts.MemoryUse, sizeBytes) {
		return false
	}
	s.sizeBytes.Add(sizeBytes)
	return true
}

// countLater has the shards count after a pause, and so on until the runtime is closed.
func (r *Runtime[S]) countLater() {
	usedBytes := r.opts.Memory.Usage().Parts[r.opts.MemoryUse].SizeBytes
	pause := countPause * time.Duration(1+usedBytes/countedBytes)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return
	}
	r.nextCount = time.AfterFunc(pause, func() {
		for _, tp := range r.Active() {
			if s := r.shard(tp); s != nil && s.sizeBytes.Load() > 0 {
				s.submit(event[S]{do: (*shard[S]).count, fail: func(error) {}})
			}
		}
		r.countLater()
	})
}

func (s *shard[S]) count() {
	if s.r.opts.Memory == nil {
		return
	}
	var sum int64
	s.r.sizes(s.core, func(_ string, sizeBytes int) { sum += int64(sizeBytes) })
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.state != closed {
		s.chargeLocked(sum)
	}
}

// chargeLocked replaces what the shard has charged to the budget.
func (s *shard[S]) chargeLocked(sizeBytes int64) {
	before := s.sizeBytes.Swap(sizeBytes)
	s.r.opts.Memory.Add(s.r.opts.MemoryUse, sizeBytes-before)
}

// holders returns the families of names that have the memory. It leaves out a shard that does not answer.
func (r *Runtime[S]) holders() []memory.Holder {
	ctx, cancel := context.WithTimeout(context.Background(), holdersTimeout)
	defer cancel()
	familiesOf := func(core S) memory.Families {
		families := memory.Families{}
		r.sizes(core, families.Add)
		return families
	}
	all := memory.Families{}
	for _, tp := range r.Active() {
		families, err := Await(ctx, func(done func(memory.Families, error)) { Peek(r, tp, familiesOf, done) })
		if err == nil {
			all.Merge(families)
		}
	}
	return all.Holders()
}
