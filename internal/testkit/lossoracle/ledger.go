package lossoracle

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// Ledger has the offsets of one partition that a group's consumers have processed. The zero value is empty.
type Ledger struct {
	mu        sync.Mutex
	processed map[int64]bool
}

// Add enters a record as processed.
func (l *Ledger) Add(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.processed == nil {
		l.processed = map[int64]bool{}
	}
	l.processed[offset] = true
}

// Has reports whether a record was processed.
func (l *Ledger) Has(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.processed[offset]
}

// Clear is for a topic that was re-created.
func (l *Ledger) Clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	clear(l.processed)
}

// Missing returns the offsets in [from, to) that were not processed.
func (l *Ledger) Missing(from, to int64) (all Offsets) {
	for offset := from; offset < to; offset++ {
		if !l.Has(offset) {
			all = append(all, offset)
		}
	}
	return all
}

// Offsets are ascending, and print as half-open ranges.
type Offsets []int64

func (all Offsets) String() string {
	if len(all) == 0 {
		return "none"
	}
	var ranges []string
	first := 0
	for i, offset := range all {
		if i+1 == len(all) || all[i+1] != offset+1 {
			ranges = append(ranges, fmt.Sprintf("[%d,%d)", all[first], offset+1))
			first = i + 1
		}
	}
	return strings.Join(ranges, " ")
}

// Split separates the offsets that some range includes from the others.
func (all Offsets) Split(ranges []Loss) (inside, outside Offsets) {
	for _, offset := range all {
		if slices.ContainsFunc(ranges, func(l Loss) bool { return l.From <= offset && offset < l.To }) {
			inside = append(inside, offset)
		} else {
			outside = append(outside, offset)
		}
	}
	return inside, outside
}
