package checkpoint

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Names of the offset checkpoints in a data directory.
const (
	// RecoveryPointFile holds the recovery point of each partition: everything below it
	// was fsynced, and recovery after a crash begins there.
	RecoveryPointFile = "recovery-point-offset-checkpoint"
	// LogStartFile holds the log start offset of each partition where it is above 0.
	LogStartFile = "log-start-offset-checkpoint"
	// HighWatermarkFile holds high watermarks.
	HighWatermarkFile = "replication-offset-checkpoint"
	// CleanerFile holds the first offset that compaction has not cleaned.
	CleanerFile = "cleaner-offset-checkpoint"
)

// ReadOffsets reads an offset checkpoint. A missing or empty file gives a nil map: no
// checkpoint was written yet. If the file does not parse, the error is ErrCorrupt with
// path and reason. If a partition has two lines, the last one counts, as in Kafka.
func ReadOffsets(fs vfs.FS, path string) (map[types.TopicPartition]int64, error) {
	var out map[types.TopicPartition]int64
	err := read(fs, path, func(data []byte) error {
		if len(data) == 0 {
			return nil
		}
		m, err := DecodeOffsets(data)
		if err == nil {
			out = m
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// WriteOffsets replaces an offset checkpoint atomically; see WriteFile.
func WriteOffsets(fs vfs.FS, path string, offsets map[types.TopicPartition]int64) error {
	return WriteFile(fs, path, EncodeOffsets(offsets))
}

// EncodeOffsets returns the file content. The partitions are sorted, so equal maps give
// equal bytes. Kafka writes them in hash order.
func EncodeOffsets(offsets map[types.TopicPartition]int64) []byte { return TableOf(offsets).encode() }

// compare orders the lines of an offset checkpoint.
func compare(a, b types.TopicPartition) int {
	return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// appendOffset appends one line of an offset checkpoint.
func appendOffset(b []byte, tp types.TopicPartition, offset int64) []byte {
	b = append(append(b, tp.Topic...), ' ')
	b = append(strconv.AppendInt(b, int64(tp.Partition), 10), ' ')
	return append(strconv.AppendInt(b, offset, 10), '\n')
}

// DecodeOffsets parses the content of an offset checkpoint.
func DecodeOffsets(data []byte) (map[types.TopicPartition]int64, error) {
	out := map[types.TopicPartition]int64{}
	err := decode(data, func(line string) error {
		f := strings.Fields(line)
		if len(f) != 3 {
			return fmt.Errorf("%q is not \"topic partition offset\"", line)
		}
		p, err := strconv.ParseInt(f[1], 10, 32)
		if err != nil || p < 0 {
			return fmt.Errorf("%q is not a partition number", f[1])
		}
		off, err := strconv.ParseInt(f[2], 10, 64)
		if err != nil || off < 0 {
			return fmt.Errorf("%q is not an offset", f[2])
		}
		out[types.TopicPartition{Topic: f[0], Partition: int32(p)}] = off
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}
