package replica

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// compactedSource has a value for each offset, or "" where it has compacted the record away. It says that it has a gap.
type compactedSource []string

func (values compactedSource) answer(t *testing.T, f receivedFetch) {
	asked := f.Topics[0].Partitions[0]
	p := kmsg.NewFetchResponseTopicPartition()
	p.HighWatermark, p.LogStartOffset = int64(len(values)), 0
	if asked.PartitionMaxBytes == 0 {
		p.ErrorCode = int16(kerrors.KafkaStorageError)
	}
	for offset := asked.FetchOffset; offset < p.HighWatermark; offset++ {
		if values[offset] != "" {
			b := record.Batch(batchOf(t, 1, values[offset]))
			b.SetBaseOffset(offset)
			b.SetPartitionLeaderEpoch(0)
			p.RecordBatches = append(p.RecordBatches, b...)
		}
	}
	f.answer(p)
}

func TestCompactedLeaderTakesOnlyItsDamagedBatchFromASourceWithAGap(t *testing.T) {
	damaged := strings.Repeat("x", 900)
	own := []string{"first", damaged, "tombstone", "last"}
	uncleaned := []string{"first", damaged + " and a deleted key", "its tombstone too", "last"}
	for name, tc := range map[string]struct{ source, want []string }{
		"has compacted other batches": {[]string{"", damaged, "", "last"}, own},
		"has compacted that batch":    {[]string{"", "", "", "last"}, []string{"first", "tombstone", "last"}},
		"has compacted less":          {uncleaned, uncleaned},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newFakeLeader(t, vfs.NewMem())
			r.stop(true)
			r.onGap = func(l *log.Log) { r.m.OnGap(l) }
			r.start().replayAll()
			r.apply(sharedPartition(0, self, false, false))
			for _, value := range own {
				r.mustProduce(-1, first, batchOf(t, 1, value))
			}
			p := r.m.table.Load().get("t", 0)
			l := p.view.Load().log
			cfg := config.DefaultTopicConfig()
			cfg.CleanupCompact, cfg.CleanupDelete = true, false
			l.Reconfigure(cfg)
			if err := l.SealAll(); err != nil {
				t.Fatal(err)
			}
			r.spoil(0)
			p.recheck(1, 1)
			for l.CheckWhole() != nil {
				compactedSource(tc.source).answer(t, r.next())
				synctest.Wait()
			}
			res := r.fetchAll(consumerFetch(0, fetchPart(first, 0)))[0]
			if got := r.values(&res); !slices.Equal(got, tc.want) {
				t.Errorf("the source %s, and the leader now has %.20q", name, got)
			}
		})
	}
}
