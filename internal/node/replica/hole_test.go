package replica

import (
	"slices"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// cutFile truncates a file, to imitate a power cut or a compaction.
func cutFile(t *testing.T, fs vfs.FS, path string, size int64) {
	t.Helper()
	f, err := fs.OpenReadWrite(path, false)
	if err == nil {
		err = f.Truncate(size)
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestFetchAtAHoleAtTheLogEnd reads at the end of a log whose last offset has no record:
// the log ends at offset 2, but there is no record 1. The fetch must wait like at the end
// of any log, not return empty answers in a loop, and then return the next record.
func TestFetchAtAHoleAtTheLogEnd(t *testing.T) {
	for name, minBytes := range map[string]int32{"any record": 1, "some bytes": 20} {
		t.Run(name, func(t *testing.T) {
			mem := vfs.NewMem()
			r := newRig(t, mem)
			cfg := config.DefaultTopicConfig()
			one := batchOf(t, 1000, "one")
			cfg.SegmentBytes = 2 * len(one)
			r.cfg["t"] = cfg
			r.start()
			r.topic("t", topicID(1), 1, 0)
			tp := tpID("t", topicID(1), 0)
			for range 3 {
				r.mustProduce(-1, tp, slices.Clone(one))
			}
			r.stop(false)
			cutFile(t, mem, "/data/t-0/00000000000000000000.log", int64(len(one)))
			cutFile(t, mem, "/data/t-0/00000000000000000002.log", 0)
			for _, name := range []string{checkpoint.RecoveryPointFile, logdir.RecordFile, "journal.0", "journal.1"} {
				if err := mem.RemoveAll("/data/" + name); err != nil {
					t.Fatal(err)
				}
			}
			r.start()
			defer r.stop(false)
			r.replayAll()
			if l, _ := r.logs.Get(tp.TopicPartition()); l.LogEndOffset() != 2 || l.HighWatermark() != 2 {
				t.Fatalf("the log ends at %d with high watermark %d, want 2", l.LogEndOffset(), l.HighWatermark())
			}
			in := consumerFetch(1<<30, fetchPart(tp, 1))
			in.MinBytes = minBytes
			answer := make(chan []FetchResult, 1)
			r.m.Fetch(in, func(res []FetchResult) { answer <- res })
			if n := r.m.fetches.Waiting(); n != 1 {
				t.Fatalf("%d fetches wait, want 1", n)
			}
			r.mustProduce(-1, tp, batchOf(t, 1000, "next"))
			res := <-answer
			if got := r.values(&res[0]); !slices.Equal(got, []string{"next"}) {
				t.Fatalf("read %q", got)
			}
		})
	}
}
