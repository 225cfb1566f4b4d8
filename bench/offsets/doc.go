// Package offsets measures what compaction leaves of __consumer_offsets. After ten million
// commits of 1,000 keys, the group's partition must be smaller than 20 MB and load in less
// than 0.2 s.
//
//	go test ./bench/offsets -bench . -benchtime 10000x
package offsets
