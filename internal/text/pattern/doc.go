// Package pattern compiles regular expressions on their first use. The tools share one
// binary with the server, and what they compile at the start, every idle node keeps in memory.
package pattern
