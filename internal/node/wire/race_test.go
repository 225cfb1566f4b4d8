//go:build race

package wire

// raceEnabled is true under the race detector, which allocates more memory. Tests of
// allocated bytes do not run then.
const raceEnabled = true
