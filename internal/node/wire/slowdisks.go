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
	slowDiskBytes = len(types.UUID{}) + 4
	maxSlowDisks  = 256
)

// SlowDisk is a data directory, and how long it lastingly takes for an fsync.
type SlowDisk struct {
	Dir     types.UUID
	DelayMs int64
}

// SlowDisks are those of one broker.
type SlowDisks []SlowDisk

// DelayMs returns 0 for a directory that is not slow. If the metadata names none, it may be any.
func (disks SlowDisks) DelayMs(dir types.UUID) (delayMs int64) {
	for _, d := range disks {
		if d.Dir == dir || dir.Reserved() {
			delayMs = max(delayMs, d.DelayMs)
		}
	}
	return delayMs
}

// SetSlowDisks adds the field, unless there are none.
func SetSlowDisks(tags *kmsg.Tags, disks SlowDisks) {
	var content []byte
	for _, d := range disks {
		content = binary.BigEndian.AppendUint32(append(content, d.Dir[:]...), uint32(d.DelayMs))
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
			disks = append(disks, SlowDisk{Dir: types.UUID(entry), DelayMs: int64(binary.BigEndian.Uint32(entry[len(types.UUID{}):]))})
		}
	}
	return disks
}
