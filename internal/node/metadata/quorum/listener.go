package quorum

import (
	"errors"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Errors of a Node.
var (
	// ErrNotLeader means that this node does not lead, or that its epoch has not begun
	// yet.
	ErrNotLeader = errors.New("quorum: not the leader")
	// ErrBusy means that too many bytes are waiting for a commit.
	ErrBusy = errors.New("quorum: too many uncommitted bytes")
	// ErrTooLarge means that records do not fit the one batch they must share.
	ErrTooLarge = errors.New("quorum: records exceed one batch")
	// ErrOffsetMoved means that the offset given to ProposeAt is no longer the next one.
	ErrOffsetMoved = errors.New("quorum: another record took the offset")
	// ErrClosed means that the node has stopped.
	ErrClosed = errors.New("quorum: closed")
)

// SnapshotID names a snapshot. Offset is the first offset that the snapshot does not
// cover.
type SnapshotID struct {
	Offset int64
	Epoch  int32
}

// Batch is one committed batch. A control batch has no Records, although it does use
// offsets. Listeners share Records and must not change them.
type Batch struct {
	BaseOffset  int64
	LastOffset  int64
	Epoch       int32
	TimestampMs int64
	SizeBytes   int
	Control     bool
	Records     []recordschema.MetadataRecord
}

// Committed is a run of consecutive committed batches. HighWatermark is the first offset
// not known to be committed. If it is beyond the last batch, more batches follow at once:
// after a start, a listener can therefore wait until it has reached HighWatermark before
// it publishes anything.
type Committed struct {
	Batches       []Batch
	HighWatermark int64
}

// Leadership is a change of leader or epoch as this node sees it.
type Leadership struct {
	Epoch    int32
	LeaderID int32 // -1: none known
	// Address is HOST:PORT of the leader's controller listener, or "" if none is known.
	Address string
	// IsSelf means that this node leads Epoch and may propose. The listener has already
	// received everything up to and including the epoch's LeaderChange batch.
	IsSelf bool
	// StartOffset is the offset after that LeaderChange batch. It is set only with
	// IsSelf.
	StartOffset int64
}

// Listener follows the metadata log. The node calls it from one goroutine, in log order,
// and waits for each call to return, so a listener queues anything slow. OnSnapshot
// replaces all earlier state: the listener starts again from the snapshot.
type Listener interface {
	OnCommitted(Committed)
	OnSnapshot(*SnapshotReader)
	OnLeadership(Leadership)
}
