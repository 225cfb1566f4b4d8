//go:build race

package record

// raceEnabled is set under the race detector. Pools then drop objects at random, so tests
// must not count allocations.
const raceEnabled = true
