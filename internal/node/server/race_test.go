//go:build race

package server

// raceEnabled is true under the race detector. It makes sync.Pool drop items, so
// allocation counts mean nothing.
const raceEnabled = true
