package log

import (
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestShortOfSpace: records are refused, from producers and from the leader. All else goes on.
func TestShortOfSpace(t *testing.T) {
	var short atomic.Bool
	h := mustStart(t, vfs.NewMem(), testConfig(), func(o *ManagerOptions) {
		o.Admit = func(string) error {
			if short.Load() {
				return syscall.ENOSPC
			}
			return nil
		}
	})
	defer h.stop(true)
	l := h.log(t)
	if _, err := l.AppendAsFollower(txnBatch(0, 7, 0, ""), 9); err != nil {
		t.Fatal(err)
	}
	short.Store(true)
	end := l.LogEndOffset()
	_, err := appendValues(l, day0, "refused")
	wantCode(t, err, kerrors.KafkaStorageError)
	if !vfs.IsShortage(err) {
		t.Errorf("a leader would not hand over after %v", err)
	}
	_, err = l.AppendAsFollower(txnBatch(end, 8, 0, ""), 9)
	wantCode(t, err, kerrors.KafkaStorageError)
	if _, err := l.AppendAsFollower(txnBatch(end, 7, 0, "commit"), 9); err != nil || l.LogEndOffset() != end+1 {
		t.Errorf("a copied marker: %v", err)
	}
	if _, err := l.AppendAsLeader(AppendInput{Records: txnBatch(0, 7, 0, "abort"), LeaderEpoch: 9, Origin: record.OriginCoordinator}); err != nil {
		t.Errorf("a marker: %v", err)
	}
	offsets, err := h.m.Create(types.TopicPartition{Topic: "__consumer_offsets"}, types.UUID{9}, h.cfg)
	if err == nil {
		_, err = appendValues(offsets, day0, "commit")
	}
	if err != nil {
		t.Errorf("an offset commit: %v", err)
	}
}

// TestFreeSpaceWaitsForNothing: the clock stands still, and retention and deletion give their space back.
func TestFreeSpaceWaitsForNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig()
		h := mustStart(t, vfs.NewMem(), cfg)
		defer h.stop(true)
		l := h.log(t)
		for range 20 {
			if _, err := appendValues(l, day0, strings.Repeat("x", 1000)); err != nil {
				t.Fatal(err)
			}
		}
		l.SetHighWatermark(l.LogEndOffset())
		count := func(dir, part string) int {
			synctest.Wait()
			names, err := h.fs.List(dir)
			if err != nil {
				t.Fatal(err)
			}
			return len(slices.DeleteFunc(names, func(n string) bool { return !strings.Contains(n, part) }))
		}
		cfg.RetentionBytes = 1
		l.Reconfigure(cfg)
		before := count(l.dir.Path(), ".log")
		h.m.FreeSpace(h.dir.ID)
		if after := count(l.dir.Path(), ".log"); before < 5 || after != 1 {
			t.Errorf("%d segment files have become %d", before, after)
		}
		if err := h.m.Delete(testTP); err != nil {
			t.Fatal(err)
		}
		before = count("/data", deleteSuffix)
		h.m.FreeSpace(h.dir.ID)
		if after := count("/data", deleteSuffix); before != 1 || after != 0 {
			t.Errorf("%d deleted partitions have become %d", before, after)
		}
	})
}
