package testkit

import (
	"os"
	"strconv"
	"testing"
	"time"
)

// Seed returns the seed for a test that generates random cases. It is TESTKIT_SEED,
// which the gate sets, so that a failure there comes from a change and not from chance.
// If that is unset or 0, each run gets a new seed. The seed is logged, so that a
// failure can be repeated.
func Seed(t testing.TB) uint64 {
	t.Helper()
	text := os.Getenv("TESTKIT_SEED")
	seed, err := strconv.ParseUint(text, 10, 64)
	if err != nil && text != "" {
		t.Fatalf("TESTKIT_SEED=%q: %v: give it a number, or 0 for a new one", text, err)
	}
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	t.Logf("TESTKIT_SEED=%d plays the same cases", seed)
	return seed
}

// Seeds returns how many seeds a test plays that draws its own cases. "make test" and "make race" play one. The
// gate plays the usual number, without the race detector.
func Seeds(usual uint64) uint64 {
	if os.Getenv("TESTKIT_ONE_SEED") != "" {
		return 1
	}
	return usual
}
