package log

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/producerstate"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// remembered prints what decides about a producer's next batch, and about the last stable offset.
func remembered(l *Log) string {
	var out strings.Builder
	for _, e := range l.Producers().All() {
		fmt.Fprintf(&out, "%d: epoch %d, sequence %d at %d", e.ProducerID, e.Epoch, e.LastSequence(), e.LastOffset())
		if e.InTransaction() {
			fmt.Fprint(&out, ", open from ", max(e.CurrentTxnFirstOffset, l.LogStartOffset()))
		}
		out.WriteString("\n")
	}
	return out.String()
}

// producing writes transactions of several producers to a log with small segments, and commits them.
type producing struct {
	t         *testing.T
	l         *Log
	sequences map[int64]int32
}

func (p *producing) send(producer int64, marker string) {
	p.t.Helper()
	if _, err := p.l.AppendAsFollower(txnBatch(p.l.LogEndOffset(), producer, p.sequences[producer], marker), 0); err != nil {
		p.t.Fatal(err)
	}
	if marker == "" {
		p.sequences[producer]++
	}
}

func (p *producing) commit() {
	p.t.Helper()
	if err := p.l.Flush(); err != nil {
		p.t.Fatal(err)
	}
	p.l.SetHighWatermark(p.l.LogEndOffset())
}

// TestProducersOutliveTheirBatches raises the log start in each way, at random places. After each step, a power cut, a
// kill and a truncation leave the producers as they were. Some have written only once, long ago.
func TestProducersOutliveTheirBatches(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 5))
	for round := range 20 {
		mem, cfg := vfs.NewMem(), crashConfig()
		cfg.RetentionBytes = 1500
		h := mustStart(t, mem, cfg)
		h.quiet()
		p := &producing{t: t, l: h.log(t), sequences: map[int64]int32{}}
		for step := range 8 {
			for range rng.IntN(20) {
				producer := int64(step + rng.IntN(3))
				p.send(producer, []string{"", "", "", "commit", "abort"}[rng.IntN(5)])
			}
			p.commit()
			how, err := raiseStartSomehow(rng, h, p.l)
			if err != nil {
				t.Fatal(how, err)
			}
			want := remembered(p.l)
			for _, survives := range []int{0, 50, 100} {
				after := mustStart(t, mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: survives, Seed: rng.Uint64()}), cfg)
				if got := remembered(after.log(t)); got != want {
					t.Fatalf("round %d, step %d: after %s and a crash that %d %% survive:\n%swant\n%s", round, step, how, survives, got, want)
				}
				_ = after.stop(false)
			}
			end := p.l.LogEndOffset()
			p.send(99, "")
			if err := p.l.TruncateTo(end); err != nil || remembered(p.l) != want {
				t.Fatalf("round %d, step %d: after %s and a truncation (%v):\n%swant\n%s", round, step, how, err, remembered(p.l), want)
			}
		}
		_ = h.stop(false)
	}
}

func raiseStartSomehow(rng *rand.Rand, h *host, l *Log) (how string, err error) {
	if rng.IntN(3) == 0 {
		if err := h.m.Checkpoint(); err != nil {
			return "a checkpoint", err
		}
	}
	way, start, end := rng.IntN(4), l.LogStartOffset(), l.LogEndOffset()
	switch way {
	case 0, 1:
		how, err = "DeleteRecords", l.IncrementLogStartOffset(start+rng.Int64N(end-start+1))
	case 2:
		how, err = "DeleteRecords of all", l.IncrementLogStartOffset(end)
	}
	if err == nil && way > 0 {
		how += " retention"
		_, err = l.DeleteOldSegments(day0)
	}
	if err == nil {
		err = l.SaveLogStart()
	}
	return how, err
}

func TestRetentionWritesASnapshotOnlyIfItMustAndCan(t *testing.T) {
	tries := 0
	full := errfs.Wrap(vfs.NewMem(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if op.Kind != errfs.Create || !strings.Contains(op.Path, producerstate.SnapshotSuffix) {
			return nil
		}
		tries++
		return &errfs.Fault{Err: syscall.ENOSPC}
	}})
	h := mustStart(t, full, crashConfig())
	defer h.stop(false)
	h.quiet()
	p := &producing{t: t, l: h.log(t), sequences: map[int64]int32{}}
	for p.l.SegmentCount() < 4 {
		p.send(1, "")
		p.send(1, "commit")
	}
	p.commit()
	for _, c := range []struct {
		start     int64
		wantTries bool
	}{{p.l.segs.View()[1].BaseOffset(), false}, {p.l.LogEndOffset(), true}} {
		if err := p.l.IncrementLogStartOffset(c.start); err != nil {
			t.Fatal(err)
		}
		if n, err := p.l.DeleteOldSegments(day0); n == 0 || err != nil || tries > 0 != c.wantTries {
			t.Errorf("up to %d: %d segments deleted, %d snapshots tried, %v", c.start, n, tries, err)
		}
	}
}
