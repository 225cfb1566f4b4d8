package memory

import (
	"math"
	"sync"
)

// Use is a kind of thing that takes memory.
type Use int

// The uses.
const (
	Partitions Use = iota
	Groups
	TransactionalIDs
	Producers
	Connections
	useCount
)

// String returns the name of the use in metrics and reports.
func (u Use) String() string {
	return [useCount]string{"partitions", "groups", "transactional_ids", "producers", "connections"}[u]
}

// Holder is somebody who has a part of a use, such as a topic or a client's address.
type Holder struct {
	Name      string
	Count     int64
	SizeBytes int64
}

// Budget is safe for concurrent use. A nil Budget is that of a node without a limit: it admits all, and counts nothing.
type Budget struct {
	mu        sync.Mutex
	maxBytes  int64
	usedBytes int64
	accounts  [useCount]account
}

type account struct {
	usedBytes int64
	// drawnBytes is what Grow has taken from the reserve, and the use has not given back yet.
	drawnBytes int64
	refusals   int64
	holders    func() []Holder
}

// NewBudget returns nil if maxBytes is 0.
func NewBudget(maxBytes int64) *Budget {
	if maxBytes == 0 {
		return nil
	}
	return &Budget{maxBytes: maxBytes}
}

// Resize changes the size of the budget. It takes nothing away from anybody.
func (b *Budget) Resize(maxBytes int64) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.maxBytes = maxBytes
}

// Add takes memory without asking. A negative size gives it back, however it was taken.
func (b *Budget) Add(u Use, sizeBytes int64) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.charge(u, sizeBytes)
	if a := &b.accounts[u]; sizeBytes < 0 {
		a.drawnBytes = max(a.drawnBytes+sizeBytes, 0)
	}
}

// Admit takes memory for something new, and reports whether there was any.
func (b *Budget) Admit(u Use, sizeBytes int64) bool {
	return b.take(u, sizeBytes, false)
}

// Grow is Admit for what a running application needs. It may draw on the use's reserve, an eighth of the budget.
func (b *Budget) Grow(u Use, sizeBytes int64) bool {
	return b.take(u, sizeBytes, true)
}

func (b *Budget) take(u Use, sizeBytes int64, mayDraw bool) bool {
	if b == nil || sizeBytes == 0 {
		return true
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	a := &b.accounts[u]
	switch {
	case a.usedBytes+sizeBytes <= b.allowance(u):
		a.drawnBytes = 0
	case mayDraw && sizeBytes <= b.reserve(u):
		a.drawnBytes += sizeBytes
	default:
		a.refusals++
		return false
	}
	b.charge(u, sizeBytes)
	return true
}

func (b *Budget) charge(u Use, sizeBytes int64) {
	b.accounts[u].usedBytes += sizeBytes
	b.usedBytes += sizeBytes
}

// allowance returns how much a use may have in all: what the others leave, but so much at least that a flood of one kind
// locks out no other. Every client needs connections, and so does the operator who makes room.
func (b *Budget) allowance(u Use) int64 {
	leastBytes := b.maxBytes / 16
	if u == Connections {
		leastBytes = b.maxBytes / 4
	}
	othersBytes := b.usedBytes - b.accounts[u].usedBytes
	return max(b.maxBytes-othersBytes, leastBytes)
}

// AllowanceBytes returns up to which size Admit lets a use grow now, or 0 without a limit.
func (b *Budget) AllowanceBytes(u Use) int64 {
	if b == nil {
		return 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.allowance(u)
}

// reserve returns what is left of a use's reserve.
func (b *Budget) reserve(u Use) int64 { return b.maxBytes/8 - b.accounts[u].drawnBytes }

// Room returns the most that Admit would take now, and the most that Grow would take from the reserve.
func (b *Budget) Room(u Use) (freeBytes, reserveBytes int64) {
	if b == nil {
		return math.MaxInt64, 0
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.allowance(u)-b.accounts[u].usedBytes, 0), b.reserve(u)
}

// IsShort reports whether three quarters of the budget are used. From then on the node warns, and what is idle should
// become small.
func (b *Budget) IsShort() bool {
	if b == nil {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usedBytes > b.maxBytes/4*3
}
