// Package memoryreport is how a node says that it is short of memory, who uses it, and how to make room. The report
// travels in a tagged field of DescribeLogDirs (docs/formats/wire.md), and the node's log has the same words.
package memoryreport
