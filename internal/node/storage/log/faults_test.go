package log

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/segment"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// TestRollWithoutResources: there is no inode or file descriptor left when a segment
// rolls. The append gets a retriable error, reads go on, and the data directory stays
// online. Appends work again when there is room.
func TestRollWithoutResources(t *testing.T) {
	for _, lack := range []error{syscall.ENOSPC, syscall.EMFILE, syscall.ENFILE} {
		t.Run(lack.Error(), func(t *testing.T) {
			var lacking atomic.Bool
			mem := vfs.NewMem()
			fs := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				if lacking.Load() && (op.Kind == errfs.Create || op.Kind == errfs.OpenReadWrite) {
					return &errfs.Fault{Err: lack}
				}
				return nil
			}})
			cfg := crashConfig()
			h := mustStart(t, fs, cfg)
			l := h.log(t)
			lacking.Store(true)
			var refused error
			for refused == nil {
				_, refused = appendValues(l, day0, "a value that fills the segment")
			}
			wantCode(t, refused, kerrors.KafkaStorageError)
			if !errors.Is(refused, lack) {
				t.Errorf("the refusal does not say why: %v", refused)
			}
			if n := l.SegmentCount(); n != 1 {
				t.Fatalf("%d segments after a roll that failed", n)
			}
			end := l.LogEndOffset()
			if got, err := readAll(l, 0, end); err != nil || int64(len(got)) != end {
				t.Fatalf("%d of %d records can be read: %v", len(got), end, err)
			}
			lacking.Store(false)
			info, err := appendValues(l, day0, "again")
			if err != nil || info.FirstOffset != end || l.SegmentCount() != 2 {
				t.Fatalf("after the lack: %+v, %d segments, %v", info, l.SegmentCount(), err)
			}
			if err := l.Flush(); err != nil {
				t.Fatal(err)
			}
			left := mem.CrashClone(vfs.CrashOptions{})
			if got := mustStart(t, left, cfg).log(t).LogEndOffset(); got != end+1 {
				t.Errorf("the log ends at %d after a power cut, want %d", got, end+1)
			}
		})
	}
}

// TestBitRotInASealedSegment flips bits in the middle of a segment that was fsynced long
// ago. As in Kafka, a start does not read it again. A damaged record is returned as it
// is, and the reader's CRC check refuses it. A damaged length could not be skipped, so it
// gives CORRUPT_MESSAGE. Everything else can be read.
func TestBitRotInASealedSegment(t *testing.T) {
	cfg := testConfig()
	mem := vfs.NewMem()
	h := mustStart(t, mem, cfg)
	l := h.log(t)
	for l.SegmentCount() < 3 {
		if _, err := appendValues(l, day0, "some value that takes room"); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	path, end := l.path(segment.FileName(0, segment.LogSuffix)), l.LogEndOffset()
	second := l.Segments()[1].BaseOffset
	r, err := l.Read(ReadInput{StartOffset: second / 2, MaxBytes: 1, UpperBound: end, MinOneBatch: true})
	if err != nil {
		t.Fatal(err)
	}
	at := r.Records.Pos
	r.Release()
	if err := h.stop(true); err != nil {
		t.Fatal(err)
	}
	flip := func(fs vfs.FS, pos int64) {
		f, err := fs.OpenReadWrite(path, false)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		b := []byte{0}
		if _, err = f.ReadAt(b, pos); err == nil {
			b[0] ^= 0x40
			_, err = f.WriteAt(b, pos)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	t.Run("a record", func(t *testing.T) {
		left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		flip(left, at+record.HeaderSize+8)
		l := mustStart(t, left, cfg).log(t)
		if got, err := readAll(l, 0, second/2); err != nil || int64(len(got)) != second/2 {
			t.Errorf("before the damage: %d records, %v", len(got), err)
		}
		if _, err := readAll(l, second/2, second/2+1); !errors.Is(err, record.ErrCorrupt) {
			t.Errorf("the damaged batch: %v", err)
		}
		if got, err := readAll(l, second/2+1, end); err != nil || int64(len(got)) != end-second/2-1 {
			t.Errorf("behind the damage: %d records, %v", len(got), err)
		}
	})
	t.Run("a length", func(t *testing.T) {
		left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
		flip(left, at+8)
		l := mustStart(t, left, cfg).log(t)
		_, err := l.Read(ReadInput{StartOffset: second / 2, MaxBytes: 1, UpperBound: end, MinOneBatch: true})
		wantCode(t, err, kerrors.CorruptMessage)
		if got, err := readAll(l, second, end); err != nil || int64(len(got)) != end-second {
			t.Errorf("the other segments: %d records, %v", len(got), err)
		}
	})
}

// TestWhatAPowerCutMayLose checks what each durability promises. With strict, an
// acknowledged append survives. With replicated and relaxed, an append is acknowledged
// from memory: a power cut right after it may lose it, but a kill does not, and whatever
// was fsynced since survives.
func TestWhatAPowerCutMayLose(t *testing.T) {
	for _, d := range []config.Durability{config.Strict, config.Replicated, config.Relaxed} {
		t.Run(d.String(), func(t *testing.T) {
			cfg := testConfig()
			cfg.Durability = d
			mem := vfs.NewMem()
			durable := make(chan int64, 100)
			h := mustStart(t, mem, cfg, func(o *ManagerOptions) {
				o.DeferDelay = time.Hour // no fsync until the test requests one
				o.OnDurable = func(l *Log) { durable <- l.DurableEndOffset() }
			})
			l := h.log(t)
			for i := range 5 {
				if _, err := appendValues(l, day0, fmt.Sprint(i)); err != nil {
					t.Fatal(err)
				}
			}
			ends := func(percent int) int64 {
				left := mem.CrashClone(vfs.CrashOptions{UnsyncedPercent: percent})
				l, ok := mustStart(t, left, cfg).m.Get(testTP)
				if !ok {
					return 0
				}
				return l.LogEndOffset()
			}
			if d != config.Strict {
				if got := ends(100); got != 5 {
					t.Errorf("a kill leaves %d of 5 records", got)
				}
				if got := l.DurableEndOffset(); got != 0 {
					t.Errorf("%d records are called durable before any sync", got)
				}
				if got := ends(0); got != 0 {
					t.Errorf("an unlucky power cut left %d records: this test cuts nothing", got)
				}
				l.home.disk.Sync(&l.entry) // what the background does when the time has come
			}
			for end := int64(0); end < 5; {
				end = <-durable
			}
			if got := ends(0); got != 5 {
				t.Errorf("a power cut leaves %d of 5 durable records", got)
			}
			if err := h.stop(true); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// TestDamagedTxnIndexSaysSo: an impossible entry is detected at the first read, while
// Kafka checks at start. The index is rebuilt from the log, with one message. A missing
// .txnindex counts as empty, as in Kafka, because most segments have none.
func TestDamagedTxnIndexSaysSo(t *testing.T) {
	for name, flip := range map[string]int64{"version": 0, "producer id": 2, "last offset": 18} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			h := mustStart(t, mem, testConfig())
			l := h.log(t)
			for i, b := range [][]byte{txnBatch(0, 7, 0, ""), txnBatch(1, 7, -1, "abort")} {
				if _, err := l.AppendAsFollower(b, 0); err != nil {
					t.Fatal(i, err)
				}
			}
			path := l.path(segment.FileName(0, segment.TxnIndexSuffix))
			if err := h.stop(true); err != nil {
				t.Fatal(err)
			}
			f, err := mem.OpenReadWrite(path, false)
			if err == nil {
				_, err = f.WriteAt([]byte{0xff}, flip)
			}
			if err != nil {
				t.Fatal(err)
			}
			h = mustStart(t, mem, testConfig())
			found, err := h.log(t).AbortedTxns(0, 2)
			if err != nil || len(found) != 1 || found[0].ProducerID != 7 || found[0].LastOffset != 1 {
				t.Errorf("%v, %v", found, err)
			}
			if n := strings.Count(h.logged.String(), "rebuilding a transaction index"); n != 1 {
				t.Errorf("%d lines about it:\n%s", n, h.logged)
			}
		})
	}
}

// TestNothingCanBeOpened: an fsync and a checkpoint need a file, but clients have used up
// the file descriptors or the memory of the process. Both wait until there are some
// again. No data directory goes offline, and the appended records become durable then.
func TestNothingCanBeOpened(t *testing.T) {
	for _, lack := range []error{syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM} {
		t.Run(lack.Error(), func(t *testing.T) {
			var lacking atomic.Bool
			failed := make(chan string, 1000)
			mem := vfs.NewMem()
			fs := errfs.Wrap(mem, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
				opens := op.Kind == errfs.Create || op.Kind == errfs.OpenReadWrite || op.Kind == errfs.Open
				if !lacking.Load() || !opens {
					return nil
				}
				select {
				case failed <- op.Path:
				default:
				}
				return &errfs.Fault{Err: lack}
			}})
			durable, offline := make(chan int64, 100), make(chan error, 1)
			h := mustStart(t, fs, testConfig(), func(o *ManagerOptions) {
				o.OnDurable = func(l *Log) { durable <- l.DurableEndOffset() }
				o.OnDirOffline = func(_ *logdir.Dir, err error) { offline <- err }
			})
			awaitOpen := func(name string) {
				t.Helper()
				for {
					select {
					case path := <-failed:
						if strings.Contains(path, name) {
							return
						}
					case err := <-offline:
						t.Fatalf("the directory went offline: %v", err)
					}
				}
			}
			l := h.log(t) // its topic id is fsynced with the first record, which opens a file
			lacking.Store(true)
			if _, err := appendValues(l, day0, "a"); err != nil {
				t.Fatal(err)
			}
			awaitOpen(logdir.PartitionMetadataFile)
			if err := l.Flush(); !errors.Is(err, lack) {
				t.Errorf("a flush without descriptors: %v", err)
			}
			f := h.m.dirs[0]
			h.now.Add(f.m.o.CheckpointMs)
			h.m.dirs[0].wake()
			awaitOpen(checkpoint.TempSuffix)
			h.m.SyncNames()
			if got := l.DurableEndOffset(); got != 0 {
				t.Errorf("%d records are called durable without a sync", got)
			}
			lacking.Store(false)
			for <-durable < 1 {
			}
			left := mem.CrashClone(vfs.CrashOptions{})
			if got, ok := mustStart(t, left, testConfig()).m.Get(testTP); !ok || got.LogEndOffset() != 1 || got.TopicID() != testID {
				t.Errorf("a power cut after the sync took something of the log")
			}
			if err := h.stop(true); err != nil {
				t.Fatal(err)
			}
		})
	}
}
