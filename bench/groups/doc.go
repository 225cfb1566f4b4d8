// Package groups measures what the group monitor costs, in CPU time, memory and bytes.
//
// BenchmarkAbandonedGroups and BenchmarkExpiredGroups run a node with 5,000 abandoned groups. BenchmarkFetchTracking
// compares the node's CPU time per fetched byte with that of the binary that -baseline names. Build both with the same
// flags. It needs Linux, and takes about seven minutes.
//
//	make build
//	TESTKIT_BIN=$PWD/bin/tidemark go test ./bench/groups -bench . -benchtime 1x -baseline /path/to/tidemark
package groups
