// Package strayreport tells of records that a broker has and does not serve: the stray logs in a data directory, and
// what followers keep although their leaders lack it. Both travel in tagged fields of DescribeLogDirs
// (docs/formats/wire.md).
package strayreport
