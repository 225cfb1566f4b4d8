package strayreport

import "encoding/binary"

// Tag is the tagged field of DescribeLogDirs in which a broker tells of the logs that it has
// set aside. Kafka does not know it. A client that wants to know puts the empty field into its
// request; the answer has it in each directory that could be read.
const Tag = 10_040

// Strays are the directories *-stray of a data directory. Nothing serves or deletes them.
type Strays struct {
	Count     int64
	SizeBytes int64
}

const straysBytes = 16

// Append appends the value of Tag (docs/formats/wire.md).
func (s Strays) Append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(s.Count)), uint64(s.SizeBytes))
}

// Parse reads the value of Tag. It passes over bytes at the end.
func Parse(b []byte) (Strays, bool) {
	if len(b) < straysBytes {
		return Strays{}, false
	}
	s := Strays{int64(binary.BigEndian.Uint64(b)), int64(binary.BigEndian.Uint64(b[8:]))}
	return s, s.Count >= 0 && s.SizeBytes >= 0
}
