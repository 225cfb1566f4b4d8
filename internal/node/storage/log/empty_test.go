package log

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func TestOnlyWhatWasCleanedIsSearchedForEmptyBatches(t *testing.T) {
	h, _, j := mustFill(t, 20)
	defer func() { _ = h.stop(false) }()
	if j.l.MayHaveEmptyBatches(0) {
		t.Error("a log is searched before its first cleaning")
	}
	h.m.CleanNow()
	cleaned := j.l.cleaned.Load()
	if !j.l.MayHaveEmptyBatches(cleaned-1) || j.l.MayHaveEmptyBatches(cleaned) {
		t.Errorf("the log is clean up to %d, and searched up to %d", cleaned, j.l.emptyEnd.Load())
	}
}

func TestACopyOfEmptyBatchesIsSearchedAlsoAfterARestart(t *testing.T) {
	for name, copiesEmpty := range map[string]bool{"never compacted": false, "a copy of a compacted log": true} {
		mem := vfs.NewMem()
		h := mustStart(t, mem, testConfig())
		second := keyed(1, 0, 0, false, "k=2")
		if copiesEmpty {
			second = record.AppendEmpty(nil, second)
		}
		if _, err := h.log(t).AppendAsFollower(append(keyed(0, 0, 0, false, "k=1"), second...), 1); err != nil {
			t.Fatal(err)
		}
		before := h.log(t).MayHaveEmptyBatches(0)
		if err := h.stop(true); err != nil {
			t.Fatal(err)
		}
		h = mustStart(t, mem, testConfig())
		if after := h.log(t).MayHaveEmptyBatches(0); before != copiesEmpty || after != copiesEmpty {
			t.Errorf("%s: searched before the restart: %v, after it: %v", name, before, after)
		}
		if err := h.stop(false); err != nil {
			t.Fatal(err)
		}
	}
}
