package history

import (
	"fmt"
	"hash/crc32"
	"slices"
)

// partSize limits the topics and partitions, together, of one part of an event.
const partSize = 256

// Parts cuts a large event into small ones, which Merge puts together again.
func (e *Event) Parts() []Event {
	if len(e.Topics)+e.Partitions() <= partSize {
		return []Event{*e}
	}
	empty := *e
	empty.Topics = nil
	if e.Key == "" { // it has no name, because a reader may be allowed to see only the other topics
		empty.Key = fmt.Sprintf("%d/%08x", e.AtMs, crc32.ChecksumIEEE([]byte(e.Group+"/"+e.Topics[0].Name)))
	}
	var parts []Event
	room := 0
	add := func(t Topic) {
		if room <= len(t.Partitions) {
			parts = append(parts, empty)
			room = partSize
		}
		last := &parts[len(parts)-1]
		last.Topics = append(last.Topics, t)
		room -= 1 + len(t.Partitions)
	}
	for _, t := range e.Topics {
		if len(t.Partitions) == 0 {
			add(t)
		}
		for some := range slices.Chunk(t.Partitions, partSize-1) {
			t.Partitions = some
			add(t)
		}
	}
	return parts
}
