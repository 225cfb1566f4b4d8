package allocs

import "runtime"

// measurements is how often f is measured before an amount above the limit counts as its own.
const measurements = 10

// Bytes returns how many bytes a call of f allocates, freed or not. The result is at most limitBytes if f keeps to that.
//
// Go counts only for the whole process, so another goroutine or a new thread of the runtime adds to a measurement.
// Nothing takes away from it. So Bytes returns the least of several, and stops at the first that is within the limit.
//
// f must do the same work at every call, and take nothing from a cache that an earlier call has filled. Bytes itself
// empties every sync.Pool between two calls.
func Bytes(limitBytes int, f func()) int {
	least := measure(f)
	for n := 1; n < measurements && least > limitBytes; n++ {
		runtime.GC()
		runtime.GC() // only the second collection empties the pools
		least = min(least, measure(f))
	}
	return least
}

func measure(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}
