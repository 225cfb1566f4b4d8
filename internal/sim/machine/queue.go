package machine

import (
	"time"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
)

// queue serves the fsyncs and steps of a disk in the order of their arrival, as a cloud volume does.
type queue struct {
	dirtyBytes map[string]int64 // by path
	emptyAt    time.Duration
}

// awaitQueue lets an operation wait until the disk has written its bytes, and all that came before them.
func (d *Disk) awaitQueue(op errfs.Op) {
	q := &d.queue
	if d.BytesPerSecond == 0 {
		*q = queue{}
		return
	}
	if q.dirtyBytes == nil {
		q.dirtyBytes = map[string]int64{}
	}
	sizeBytes := q.dirtyBytes[op.Path]
	switch op.Kind {
	case errfs.Write:
		q.dirtyBytes[op.Path] += int64(op.SizeBytes)
		return
	case errfs.WriteRange:
		sizeBytes = min(sizeBytes, int64(op.SizeBytes))
		q.dirtyBytes[op.Path] -= sizeBytes
	case errfs.Sync:
		delete(q.dirtyBytes, op.Path)
	default:
		return
	}
	q.emptyAt = max(q.emptyAt, Now()) + time.Duration(sizeBytes)*time.Second/time.Duration(d.BytesPerSecond)
	d.take(q.emptyAt - Now())
}
