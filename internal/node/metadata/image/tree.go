package image

import (
	"cmp"
	"iter"

	"github.com/tidemark-io/tidemark/internal/node/sorted"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// values yields the values of a map in key order.
func values[K, V any](m sorted.Map[K, V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		m.Scan(func(_ K, v V) bool { return yield(v) })
	}
}

func uuidKey(id types.UUID) string { return string(id[:]) }

// CompareUUID orders ids like Kafka's Uuid.compareTo: as two signed 64-bit numbers.
func CompareUUID(a, b types.UUID) int {
	for half := 0; half < 16; half += 8 {
		if c := cmp.Compare(int8(a[half]), int8(b[half])); c != 0 {
			return c
		}
		for i := half + 1; i < half+8; i++ {
			if c := cmp.Compare(a[i], b[i]); c != 0 {
				return c
			}
		}
	}
	return 0
}
