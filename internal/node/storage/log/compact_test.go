package log

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// keyed builds a batch of "key=value" records; "key" alone is a tombstone. With a producer
// id, the sequence numbers begin at seq.
func keyed(offset, pid int64, seq int32, transactional bool, records ...string) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{
		BaseOffset: offset, LeaderEpoch: 1, HasProducer: pid > 0, ProducerID: pid, BaseSequence: seq, Transactional: transactional,
	})
	for _, r := range records {
		key, value, ok := strings.Cut(r, "=")
		if ok {
			b.Append(day0+offset, []byte(key), []byte(value))
		} else {
			b.Append(day0+offset, []byte(key), nil)
		}
	}
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

// marker builds the batch that commits or aborts a transaction.
func marker(offset, pid int64, commit bool) record.Batch {
	b := record.NewBuilder(record.BuilderOptions{
		BaseOffset: offset, LeaderEpoch: 1, HasProducer: true, ProducerID: pid, BaseSequence: -1, Transactional: true, Control: true,
	})
	key := []byte{0, 0, 0, 0}
	if commit {
		key[3] = 1
	}
	b.Append(day0+offset, key, binary.BigEndian.AppendUint32([]byte{0, 0}, 7))
	out, err := b.Build()
	if err != nil {
		panic(err)
	}
	return out
}

func compactConfig() config.TopicConfig {
	cfg := testConfig()
	cfg.SegmentBytes = 400
	cfg.CleanupDelete, cfg.CleanupCompact = false, true
	cfg.MinCleanableDirtyRatio, cfg.DeleteRetentionMs = 0, 1000
	return cfg
}

// table is what a read_committed consumer knows after reading a log: the newest value of
// each key.
type table map[string]string

func (t table) take(b record.Batch) error {
	for r, err := range b.Records(1 << 20) {
		if err != nil {
			return err
		}
		if r.Value == nil {
			delete(t, string(r.Key))
		} else {
			t[string(r.Key)] = string(r.Value)
		}
	}
	return nil
}

// tableOf reads a log from an offset to its last stable offset as a read_committed
// consumer does. It fails if the log ends in offsets that cannot be read.
func tableOf(l *Log, from int64) (table, error) {
	t := table{}
	for {
		upper := l.LastStableOffset() // what was below an older one may be replaced by now
		if from >= upper {
			return t, nil
		}
		r, err := l.Read(ReadInput{StartOffset: from, MaxBytes: 300, UpperBound: upper, MinOneBatch: true, IncludeAborted: true})
		if err != nil {
			return nil, err
		}
		if r.SizeBytes == 0 && l.LastStableOffset() == upper {
			return nil, fmt.Errorf("nothing to read at %d, below %d", from, upper)
		}
		if r.SizeBytes == 0 {
			continue
		}
		set := make([]byte, r.SizeBytes)
		_, err = r.Records.File.ReadAt(set, r.Records.Pos)
		r.Release()
		if err != nil {
			return nil, err
		}
		aborted := map[int64]bool{}
		for b, err := range record.Batches(set) {
			if err != nil {
				break // the last batch is cut short
			}
			if err := b.Verify(); err != nil {
				return nil, err
			}
			for _, a := range r.Aborted {
				if a.FirstOffset <= b.LastOffset() {
					aborted[a.ProducerID] = true
				}
			}
			r.Aborted = slices.DeleteFunc(r.Aborted, func(a wire.AbortedTransaction) bool { return a.FirstOffset <= b.LastOffset() })
			if b.IsControl() {
				delete(aborted, b.ProducerID())
			} else if !b.IsTransactional() || !aborted[b.ProducerID()] {
				if err := t.take(b); err != nil {
					return nil, err
				}
			}
			from = b.NextOffset()
		}
	}
}

// history is a compacted log, and everything that was ever appended to it.
type history struct {
	l       *Log
	batches []record.Batch
}

func (j *history) append(b record.Batch) error {
	_, err := j.l.AppendAsFollower(slices.Clone(b), 9)
	if err == nil {
		j.batches = append(j.batches, b)
	}
	return err
}

// end returns the offset of the next batch.
func (j *history) end() int64 { return j.l.LogEndOffset() }

// flush makes everything durable and commits it.
func (j *history) flush() error {
	if err := j.l.Flush(); err != nil {
		return err
	}
	j.l.SetHighWatermark(j.l.DurableEndOffset())
	return nil
}

// committed returns the table of everything below upper, from the history.
func (j *history) committed(upper int64) table {
	t, open := table{}, map[int64][]record.Batch{}
	type done struct {
		at int64
		b  record.Batch
	}
	var all []done
	for _, b := range j.batches {
		id := b.ProducerID()
		switch {
		case b.IsControl():
			for r := range b.Records(1 << 10) {
				for _, data := range open[id] {
					if r.Key[3] == 1 {
						all = append(all, done{data.BaseOffset(), data})
					}
				}
			}
			delete(open, id)
		case b.IsTransactional():
			open[id] = append(open[id], b)
		default:
			all = append(all, done{b.BaseOffset(), b})
		}
	}
	slices.SortFunc(all, func(a, b done) int { return int(a.at - b.at) })
	for _, d := range all {
		if d.at < upper {
			if err := t.take(d.b); err != nil {
				panic(err)
			}
		}
	}
	return t
}

// check compares what a consumer reads with what was appended.
func (j *history) check() error {
	got, err := tableOf(j.l, j.l.LogStartOffset())
	if err != nil {
		return err
	}
	if want := j.committed(j.l.LastStableOffset()); !maps.Equal(got, want) {
		return fmt.Errorf("a consumer finds %v, want %v", got, want)
	}
	return nil
}

// fill appends n rounds of records from every kind of producer: plain ones, an idempotent
// one, and transactions that commit or abort. Keys come again, and some are deleted.
func (j *history) fill(n int) error {
	for i := range n {
		at := j.end()
		set := []record.Batch{
			keyed(at, 0, 0, false, fmt.Sprint("a=", i), fmt.Sprint("b", i%3, "=", i)),
			keyed(at+2, 1, int32(2*i), false, fmt.Sprint("c=", i), fmt.Sprint("b", (i+1)%3)),
			keyed(at+4, 10, int32(i), true, fmt.Sprint("d=", i)),
			keyed(at+5, 11, int32(i), true, fmt.Sprint("a=aborted", i)),
			marker(at+6, 11, false),
			marker(at+7, 10, true),
		}
		for _, b := range set {
			if err := j.append(b); err != nil {
				return err
			}
		}
	}
	return j.flush()
}

func mustFill(t testing.TB, n int, tune ...func(*ManagerOptions)) (*host, *vfs.Mem, *history) {
	t.Helper()
	mem := vfs.NewMem()
	h := mustStart(t, mem, compactConfig(), tune...)
	h.quiet()
	j := &history{l: h.log(t)}
	if err := j.fill(n); err != nil {
		t.Fatal(err)
	}
	return h, mem, j
}

// TestCompaction cleans a log, again and again while it grows, and restarts it. It must
// stay as small as its live data, and consumers must read the same values.
func TestCompaction(t *testing.T) {
	h, mem, j := mustFill(t, 20)
	round := j.l.SizeBytes()
	for range 4 {
		if h.m.CleanNow() == 0 {
			t.Fatal("nothing was cleaned")
		}
		if err := j.check(); err != nil {
			t.Fatal(err)
		}
		h.now.Add(h.cfg.DeleteRetentionMs)
		if err := j.fill(20); err != nil {
			t.Fatal(err)
		}
	}
	h.m.CleanNow()
	// Only the markers of the last rounds are left, beside the newest records.
	if size := j.l.SizeBytes(); size > 2*round {
		t.Fatalf("%d bytes are left of five times %d", size, round)
	}
	cleaned := j.l.cleaned.Load()
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
	if got, err := checkpoint.ReadOffsets(mem, "/data/"+checkpoint.CleanerFile); err != nil || got[testTP] != cleaned || cleaned == 0 {
		t.Fatalf("the log is clean up to %d, the checkpoint says %v, %v", cleaned, got, err)
	}
	h = mustStart(t, mem, h.cfg)
	defer func() { _ = h.stop(false) }()
	j.l = h.log(t)
	j.l.SetHighWatermark(j.end())
	if err := j.check(); err != nil {
		t.Fatal(err)
	}
	if h.m.CleanNow() != 0 || strings.Contains(h.logged.String(), "index") {
		t.Fatalf("the start does not know what is clean, or rebuilt an index:\n%s", h.logged)
	}
}

// TestCompactionCrashAfterEveryOperation cuts the power after every operation of a
// cleaning that merges segments. A start must find the old records or the new ones, and the
// producers and transactions as they were.
func TestCompactionCrashAfterEveryOperation(t *testing.T) {
	h, mem, j := mustFill(t, 3)
	if err := h.m.Checkpoint(); err != nil {
		t.Fatal(err)
	}
	if err := h.stop(false); err != nil {
		t.Fatal(err)
	}
	n, cfg := 0, h.cfg
	cfg.SegmentBytes = 4096 // has room for all of the old ones
	err := errfs.EachCrash(mem, func(fs vfs.FS, began func()) error {
		h, err := start(fs, cfg)
		if err != nil {
			return err
		}
		h.quiet()
		j.l = h.log(t)
		j.l.SetHighWatermark(j.end())
		began()
		if before := j.l.SegmentCount(); h.m.CleanNow() == 0 || before-j.l.SegmentCount() < 2 {
			return fmt.Errorf("%d segments became %d", before, j.l.SegmentCount())
		}
		return h.m.Checkpoint()
	}, func(c errfs.Crash) {
		if c.Acked == 0 {
			return
		}
		n++
		if err := survived(t, c.Left, cfg, j); err != nil {
			t.Fatalf("after %s %s (keeping %d%%, seed %d): %v", c.After.Kind, c.After.Path, c.Percent, c.Seed, err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%d crashes", n)
}

// TestCompactionErrorAtEveryOperation lets an operation of a cleaning fail, with an I/O
// error or a full disk, for every operation in turn. An I/O error takes the data directory
// offline. A full disk does no harm. After a restart everything is there.
func TestCompactionErrorAtEveryOperation(t *testing.T) {
	for _, fault := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		for i := int64(0); ; i++ {
			mem, first, hit := vfs.NewMem(), int64(-1), false
			fs := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				if first < 0 || op.Index != first+i {
					return nil
				}
				hit = true
				return &errfs.Fault{Err: fault, ShortBytes: 40}
			}})
			h := mustStart(t, fs, compactConfig())
			h.quiet()
			j := &history{l: h.log(t)}
			if err := j.fill(2); err != nil {
				t.Fatal(err)
			}
			first = fs.Count()
			h.m.CleanNow()
			if err := h.m.dirs[0].err(); err != nil && fault == syscall.ENOSPC {
				t.Fatalf("operation %d, %v: %v", i, fault, err)
			}
			_ = h.stop(false)
			if err := survived(t, mem, h.cfg, j); err != nil {
				t.Fatalf("operation %d, %v: %v", i, fault, err)
			}
			if !hit {
				t.Logf("%v: %d operations", fault, i)
				break
			}
		}
	}
}

// survived starts on what a crash left, and compares with the history.
func survived(t *testing.T, left vfs.FS, cfg config.TopicConfig, j *history) error {
	h, err := start(left, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = h.stop(false) }()
	h.quiet()
	k := &history{l: h.log(t), batches: j.batches}
	last := j.batches[len(j.batches)-1].NextOffset()
	if k.end() != last {
		return fmt.Errorf("the log ends at %d, want %d\n%s", k.end(), last, h.logged)
	}
	if h.m.LostRecords().Any() {
		return fmt.Errorf("it reports lost records\n%s", h.logged)
	}
	k.l.SetHighWatermark(last)
	if k.l.LastStableOffset() != last {
		return fmt.Errorf("a transaction is open from %d on", k.l.LastStableOffset())
	}
	if err := k.check(); err != nil {
		return fmt.Errorf("%w\n%s", err, h.logged)
	}
	return producersKnown(k)
}

// producersKnown sends the last batch of the idempotent producer again, and then the next
// one.
func producersKnown(j *history) error {
	var last record.Batch
	for _, b := range j.batches {
		if b.ProducerID() == 1 {
			last = b
		}
	}
	again := slices.Clone(last)
	again.SetBaseOffset(0)
	info, err := j.l.AppendAsLeader(AppendInput{Records: again, LeaderEpoch: 9, ProduceVersion: 9})
	if err != nil || !info.Duplicate || info.FirstOffset != last.BaseOffset() {
		return fmt.Errorf("a retry of the batch at %d gives %+v, %w", last.BaseOffset(), info, err)
	}
	next := keyed(0, 1, last.LastSequence()+1, false, "c=next")
	if _, err := j.l.AppendAsLeader(AppendInput{Records: next, LeaderEpoch: 9, ProduceVersion: 9}); err != nil {
		return fmt.Errorf("the next batch of an idempotent producer: %w", err)
	}
	return nil
}

// open returns the producers that have a transaction open.
func (j *history) open() []int64 {
	open := map[int64]bool{}
	for _, b := range j.batches {
		if b.IsTransactional() {
			open[b.ProducerID()] = !b.IsControl()
		}
	}
	maps.DeleteFunc(open, func(_ int64, is bool) bool { return !is })
	return slices.Sorted(maps.Keys(open))
}

// TestCompactionProperty runs random histories with cleanings, power cuts and restarts. A
// read_committed consumer must always find the newest committed value of each key, and no
// transaction may stay open that has ended.
func TestCompactionProperty(t *testing.T) {
	cfg := compactConfig()
	rapid.Check(t, func(rt *rapid.T) {
		mem, j, durable := vfs.NewMem(), &history{}, int64(0)
		var h *host
		must := func(err error) {
			if err != nil {
				rt.Fatalf("%v\n%s", err, h.logged)
			}
		}
		open := func() {
			var err error
			h, err = start(mem, cfg)
			must(err)
			h.quiet()
			j.l = h.log(t)
			end := j.end()
			if end < durable {
				rt.Fatalf("the log ends at %d, %d was durable", end, durable)
			}
			// What was not durable may be lost, at the beginning of a new log too.
			j.batches = slices.DeleteFunc(j.batches, func(b record.Batch) bool {
				return b.BaseOffset() >= end || durable == 0 && b.BaseOffset() < j.l.LogStartOffset()
			})
			j.l.SetHighWatermark(end)
		}
		open()
		rt.Repeat(map[string]func(*rapid.T){
			"write": func(rt *rapid.T) {
				id := rapid.SampledFrom([]int64{0, 1, 10, 11}).Draw(rt, "producer")
				r := fmt.Sprint("k", rapid.IntRange(0, 4).Draw(rt, "key"))
				if rapid.IntRange(0, 3).Draw(rt, "tombstone") > 0 {
					r += fmt.Sprint("=", j.end())
				}
				must(j.append(keyed(j.end(), id, int32(j.end()), id >= 10, r, fmt.Sprint("k5=", j.end()))))
			},
			"end": func(rt *rapid.T) {
				if open := j.open(); len(open) > 0 {
					must(j.append(marker(j.end(), rapid.SampledFrom(open).Draw(rt, "producer"), rapid.Bool().Draw(rt, "commit"))))
				}
			},
			"flush": func(*rapid.T) { must(j.flush()); durable = j.end() },
			"clean": func(rt *rapid.T) {
				h.now.Add(rapid.Int64Range(0, cfg.DeleteRetentionMs).Draw(rt, "ms"))
				h.m.CleanNow()
			},
			"checkpoint": func(*rapid.T) { must(h.m.Checkpoint()) },
			"power cut": func(rt *rapid.T) {
				left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: rapid.IntRange(0, 100).Draw(rt, "percent"), Seed: rapid.Uint64().Draw(rt, "seed")})
				_ = h.stop(false)
				mem = left
				open()
			},
			"": func(rt *rapid.T) {
				must(j.check())
				if stable, end := j.l.LastStableOffset(), j.end(); len(j.open()) == 0 && j.l.HighWatermark() == end && stable < end {
					rt.Fatalf("no transaction is open, but the last stable offset is %d of %d", stable, end)
				}
			},
		})
		_ = h.stop(false)
	})
}
