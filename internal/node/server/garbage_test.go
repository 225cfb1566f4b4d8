package server

import "testing"

func TestOnlyALargeHeapIsCollectedSooner(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 100, 6: 100, 192: 100, 256: 75, 384: 50, 100_000: 50} {
		if got := gcPercent(liveMiB << 20); got != want {
			t.Errorf("with %d MiB, GOGC is %d, want %d", liveMiB, got, want)
		}
	}
}
