package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// Go lets garbage grow to the size of the live heap. On a node with very many partitions that would
// be hundreds of MiB, which the page cache can use better. So garbage gets maxGarbageBytes, or half
// of the live heap if that is more. The collector then costs at most twice as much as by default.
const maxGarbageBytes = 192 << 20

// gcPercent returns the GOGC for a live heap.
func gcPercent(liveBytes uint64) int {
	return int(min(max(100*maxGarbageBytes/max(liveBytes, 1), 50), 100))
}

// limitGarbage applies gcPercent after each collection from now on, unless the operator has set GOGC.
var limitGarbage = sync.OnceFunc(func() {
	if os.Getenv("GOGC") == "" {
		adjustCollector(100)
	}
})

// adjustCollector calls itself after the next collection. percent is the present setting.
func adjustCollector(percent int) {
	want := gcPercent(liveHeapBytes())
	if want != percent {
		debug.SetGCPercent(want)
	}
	runtime.AddCleanup(new(*byte), adjustCollector, want) // nothing refers to this object
}

// liveHeapBytes returns what the last collection has kept.
func liveHeapBytes() uint64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	return live[0].Value.Uint64()
}
