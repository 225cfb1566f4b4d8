package sim

import "container/heap"

// clock is the virtual time and what is due. Events of the same millisecond happen in the
// order in which they were planned.
type clock struct {
	nowMs   int64
	planned int64
	due     events
}

type event struct {
	atMs, order int64
	do          func()
}

func (c *clock) after(ms int64, do func()) {
	c.planned++
	heap.Push(&c.due, &event{c.nowMs + ms, c.planned, do})
}

// step lets the next event happen.
func (c *clock) step() {
	e := heap.Pop(&c.due).(*event)
	c.nowMs = e.atMs
	e.do()
}

// events implements heap.Interface.
type events []*event

func (q *events) Len() int      { return len(*q) }
func (q *events) Swap(i, j int) { (*q)[i], (*q)[j] = (*q)[j], (*q)[i] }
func (q *events) Push(e any)    { *q = append(*q, e.(*event)) }

func (q *events) Less(i, j int) bool {
	a, b := (*q)[i], (*q)[j]
	return a.atMs < b.atMs || a.atMs == b.atMs && a.order < b.order
}

func (q *events) Pop() any {
	last := len(*q) - 1
	e := (*q)[last]
	*q = (*q)[:last]
	return e
}
