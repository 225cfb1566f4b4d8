//go:build !linux

package diskwatch

// inMemory does not matter here: only Linux allocates a reserve.
func inMemory(string) bool { return false }
