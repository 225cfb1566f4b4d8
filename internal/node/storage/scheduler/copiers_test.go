package scheduler

import (
	"bytes"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/storage/journal"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// markedLog fills its tail with a byte of its own, in the memory that it is given.
type markedLog struct {
	*fakeLog
	mark   byte
	copies *atomic.Int32
}

func (l markedLog) CopyTail(buf []byte, maxBytes int64) (journal.Entry, bool) {
	if l.copies.Add(1) > 1 { // OnJournaled would vouch for the later copy, which the round may have left out
		l.d.t.Error("a round has copied a tail twice")
	}
	entry, ok := l.fakeLog.CopyTail(nil, maxBytes)
	entry.Batches = append(buf[:0], bytes.Repeat([]byte{l.mark}, len(entry.Batches))...)
	return entry, ok
}

func TestPropertySeveralCopiersWriteTheSameRoundsAsOne(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		sizes := rapid.SliceOfN(rapid.SampledFrom([]int64{0, 1, 700, 700, 9000, 30_000, 40_000}), 2*minLogsPerCopier, 250).Draw(rt, "tails")
		awaited := rapid.IntRange(0, len(sizes)).Draw(rt, "awaited")
		written := func(copiers int) (tails []string, durable []int64) {
			mem := vfs.NewMem()
			d := newDisk(t, mem, func(o *Options) { o.Copiers = copiers })
			_ = d.Close() // only RunRound does anything now
			logs := d.newLogs(len(sizes), 0)
			for i, l := range logs {
				l.entry.Log = markedLog{l, byte(i), new(atomic.Int32)}
				l.append(0, MaxDelay)
				if i < awaited {
					l.append(sizes[i], Awaited)
				} else {
					l.append(sizes[i], MaxDelay)
				}
			}
			if err := d.RunRound(true); err != nil {
				rt.Fatal(err)
			}
			entries, _ := journal.Read(mem, "/"+journal.Files[0]) // there is no file if no tail was short
			for _, e := range entries {
				tails = append(tails, string(e.Batches))
			}
			for _, l := range logs {
				durable = append(durable, l.durable)
			}
			return tails, durable
		}
		wantTails, wantDurable := written(1)
		tails, durable := written(3)
		if !cmp.Equal(tails, wantTails) || !cmp.Equal(durable, wantDurable) {
			rt.Errorf("%d tails are written, and by one copier %d; durable are %v, and by one %v", len(tails), len(wantTails), durable, wantDurable)
		}
	})
}
