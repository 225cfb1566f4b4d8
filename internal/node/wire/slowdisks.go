package wire

import (
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// slowDisksTag is the tagged field of a Fetch request in which a follower names its slow data directories.
const slowDisksTag = 10_014

const (
	slowDiskBytes = len(types.UUID{}) + 8
	maxSlowDisks  = 256
)

// SlowDisk is a data directory, and how long it takes for an fsync: mostly, and at its worst of late.
type SlowDisk struct {
	Dir               types.UUID
	MostlyMs, WorstMs int64
}

// SlowDisks are those of one broker.
type SlowDisks []SlowDisk

// Of returns no delay for a directory that is not slow. If the metadata names none, it may be any.
func (disks SlowDisks) Of(dir types.UUID) SlowDisk {
	found := SlowDisk{Dir: dir}
	for _, d := range disks {
		if d.Dir == dir || dir.Reserved() {
			found.MostlyMs = max(found.MostlyMs, d.MostlyMs)
			found.WorstMs = max(found.WorstMs, d.WorstMs)
		}
	}
	return found
}

// SetSlowDisks adds the field, unless there are none.
func SetSlowDisks(tags *kmsg.Tags, disks SlowDisks) {
	var content []byte
	for _, d := range disks {
		content = append(content, d.Dir[:]...)
		content = binary.BigEndian.AppendUint32(content, uint32(d.MostlyMs))
		content = binary.BigEndian.AppendUint32(content, uint32(d.WorstMs))
	}
	if content != nil {
		tags.Set(slowDisksTag, content)
	}
}

// SlowDisksIn returns what a follower has reported. It leaves out what is cut short, or beyond maxSlowDisks.
func SlowDisksIn(tags *kmsg.Tags) (disks SlowDisks) {
	content, _ := apis.FindTag(tags, slowDisksTag)
	for entry := range slices.Chunk(content, slowDiskBytes) {
		if len(entry) == slowDiskBytes && len(disks) < maxSlowDisks {
			delays := entry[len(types.UUID{}):]
			mostlyMs, worstMs := binary.BigEndian.Uint32(delays), binary.BigEndian.Uint32(delays[4:])
			disks = append(disks, SlowDisk{Dir: types.UUID(entry), MostlyMs: int64(mostlyMs), WorstMs: int64(worstMs)})
		}
	}
	return disks
}
