// Package readerreport is the list in which a broker tells which consumers fetch a partition, and where they are.
// It travels in a tagged field of ListOffsets (docs/formats/wire.md).
package readerreport
