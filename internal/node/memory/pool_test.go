package memory

import "testing"

func TestPoolClasses(t *testing.T) {
	var p Pool
	for _, n := range []int{0, 1, 511, 512, 513, 4096, 1 << 20, 1<<22 - 1, 1 << 22, 1<<22 + 1} {
		b := p.Get(n)
		if len(b.B) != n || cap(b.B) != RoundUp(n) {
			t.Errorf("get(%d): len %d cap %d, budget is charged %d", n, len(b.B), cap(b.B), RoundUp(n))
		}
		p.Put(b)
	}
	p.Put(nil)
	grown := p.Get(100)
	grown.B = append(grown.B, make([]byte, 2000)...)
	p.Put(grown)
	if b := p.Get(512); cap(b.B) < 512 {
		t.Errorf("a grown buffer came back with %d", cap(b.B))
	}
	q := Pool{Poison: true}
	b := q.Get(10)
	kept := b.B
	q.Put(b)
	if kept[0] != PoisonByte || kept[9] != PoisonByte {
		t.Error("a freed buffer is not poisoned")
	}
}
