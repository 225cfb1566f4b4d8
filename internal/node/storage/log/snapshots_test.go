package log

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestAppendsDoNotWaitForSnapshots: appends go on while a checkpoint writes two producer
// snapshots, one taken at a roll and one taken now. After a kill, the snapshots and the
// rest of the log give the last batch of the producer.
func TestAppendsDoNotWaitForSnapshots(t *testing.T) {
	var l *Log
	seq := int32(0)
	send := func(seq int32) AppendInfo {
		b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, HasProducer: true, ProducerID: 7, BaseSequence: seq})
		b.Append(day0, nil, []byte("some value that takes some room"))
		raw, err := b.Build()
		if err != nil {
			t.Fatal(err)
		}
		info, err := l.AppendAsLeader(AppendInput{Records: raw, ProduceVersion: 9})
		if err != nil {
			t.Errorf("sequence %d: %v", seq, err)
		}
		return info
	}
	written := 0
	disk := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind != errfs.Create || !strings.Contains(op.Path, producerstate.SnapshotSuffix) {
			return nil
		}
		written++
		done := make(chan struct{})
		go func() {
			defer close(done)
			send(seq)
		}()
		select {
		case <-done:
			seq++
		case <-time.After(time.Minute):
			t.Error("an append waits for a snapshot")
		}
		return nil
	}})
	h := mustStart(t, disk, testConfig())
	l = h.log(t)
	for ; l.SegmentCount() < 3; seq++ {
		send(seq)
	}
	l.mu.Lock()
	l.producers.sinceSnap = snapshotBytes
	l.mu.Unlock()
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	if written != 2 {
		t.Errorf("%d snapshots were written, want that of the first roll and that of now", written)
	}
	if err := l.Flush(); err != nil { // a kill may lose what was not acknowledged
		t.Fatal(err)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	l = mustStart(t, disk, testConfig()).log(t)
	if again := send(seq - 1); !again.Duplicate {
		t.Errorf("sequence %d was written twice", seq-1)
	}
	if next := send(seq); next.Duplicate {
		t.Errorf("sequence %d was taken for a duplicate", seq)
	}
}

// TestFailedSyncOfAbortedTransactions: a checkpoint fsyncs the transaction index, and the
// disk is full. The kernel may have dropped the pages, so a later fsync that succeeds
// would prove nothing. The data directory must go offline.
func TestFailedSyncOfAbortedTransactions(t *testing.T) {
	full := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind == errfs.Sync && strings.HasSuffix(op.Path, segment.TxnIndexSuffix) {
			return &errfs.Fault{Err: syscall.ENOSPC}
		}
		return nil
	}})
	cfg := testConfig()
	cfg.Durability = config.Relaxed // so that no other fsync comes first
	h := mustStart(t, full, cfg)
	l := h.log(t)
	for _, b := range [][]byte{txnBatch(0, 7, 0, ""), txnBatch(1, 7, -1, "abort")} {
		if _, err := l.AppendAsFollower(b, 0); err != nil {
			t.Fatal(err)
		}
	}
	l.mu.Lock()
	l.producers.sinceSnap = snapshotBytes
	l.mu.Unlock()
	_ = h.m.Checkpoint()
	if h.m.dirs[0].err() == nil {
		t.Error("the directory is still in service")
	}
	_ = h.stop(false)
}
