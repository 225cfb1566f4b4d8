// Package history measures what the history costs. On a small node that must be at most 2 % of the CPU and 4 MiB. The
// history has no switch, so -without names a binary that has none, such as the last release. Both nodes run side by
// side, under the same load. It needs Linux, and takes under two minutes. Build both binaries with the same flags.
//
//	make build
//	TESTKIT_BIN=$PWD/bin/tidemark go test ./bench/history -bench . -benchtime 1x -without /path/to/tidemark
package history
