// Package strayreport is the count of stray logs in a data directory. It travels in a tagged field of
// DescribeLogDirs (docs/formats/wire.md).
package strayreport
