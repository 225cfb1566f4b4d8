package memory

import (
	"math/bits"
	"sync"
)

// Buffer sizes are powers of two, from minClass to maxClass bits. Larger buffers are
// allocated for each use and left to the garbage collector.
const (
	minClass = 9  // 512 bytes
	maxClass = 22 // 4 MiB
)

// PoisonByte fills freed buffers when poisoning is on.
const PoisonByte = 0xdb

// Buffer is a pooled byte slice. len(B) is the part in use.
type Buffer struct{ B []byte }

// Pool holds free buffers by size class. It is safe for concurrent use.
type Pool struct {
	classes [maxClass - minClass + 1]sync.Pool
	// Poison overwrites each buffer that is put back, so that tests notice a later use.
	Poison bool
}

// RoundUp returns the capacity of the buffer that Get returns for n bytes. This is the
// size to charge to a budget.
func RoundUp(n int) int {
	if n > 1<<maxClass {
		return n
	}
	return 1 << max(minClass, bits.Len(uint(max(n, 1)-1)))
}

// Get returns a buffer of length n and at least that capacity.
func (p *Pool) Get(n int) *Buffer {
	if n > 1<<maxClass {
		return &Buffer{B: make([]byte, n)}
	}
	size := RoundUp(n)
	class := bits.Len(uint(size)) - 1 - minClass
	if v, ok := p.classes[class].Get().(*Buffer); ok {
		v.B = v.B[:n]
		return v
	}
	return &Buffer{B: make([]byte, n, size)}
}

// Put returns a buffer to the pool; the caller must not use it again. A buffer that
// append has enlarged goes to the class of its new size.
func (p *Pool) Put(v *Buffer) {
	if v == nil {
		return
	}
	whole := v.B[:cap(v.B)]
	if p.Poison {
		for i := range whole {
			whole[i] = PoisonByte
		}
	}
	class := bits.Len(uint(len(whole))) - 1 - minClass
	if class < 0 || class > maxClass-minClass {
		return
	}
	v.B = whole[:0]
	p.classes[class].Put(v)
}
