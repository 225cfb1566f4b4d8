package telemetry

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func fillTiered(r *Registry) {
	r.CollectTieredStore(func() TieredStoreSample {
		return TieredStoreSample{UploadedBytes: 1, DownloadedBytes: 2, CacheBytes: 3}
	})
	r.CollectTieredPartitions(func() map[types.TopicPartition]TieredSample {
		return map[types.TopicPartition]TieredSample{
			{Topic: "well"}: {Leads: true, Report: tiering.Report{RemoteBytes: 900, WaitingBytes: 10}},
			{Topic: "held"}: {Leads: true, Report: tiering.Report{
				RemoteBytes: tiering.Unknown, WaitingBytes: 70, OverdueMs: 1500, Cause: tiering.OpenTransaction,
			}},
			{Topic: "followed"}: {Report: tiering.Report{RemoteBytes: 5, Cause: tiering.StoreFails, ReadCause: tiering.Damaged}},
		}
	})
}

func TestTieredSizesComeFromLeadersAndTroubleFromEveryReplica(t *testing.T) {
	r := New("x")
	fillTiered(r)
	families, err := r.Gatherer().Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		name, isTiered := strings.CutPrefix(f.GetName(), "tidemark_tiered_")
		for _, m := range f.GetMetric() {
			words := []string{name}
			for _, l := range m.GetLabel() {
				words = append(words, l.GetValue())
			}
			if isTiered {
				got[strings.Join(words, ",")] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	want := map[string]float64{
		"uploaded_bytes_total": 1, "downloaded_bytes_total": 2, "cache_bytes": 3,
		"remote_bytes,0,well": 900, "waiting_bytes,0,well": 10,
		"waiting_bytes,0,held": 70, "overdue_seconds,open transaction,0,held": 1.5,
		"overdue_seconds,store fails,0,followed": 0, "reads_failing,damaged,0,followed": 1,
	}
	if d := cmp.Diff(want, got); d != "" {
		t.Error(d)
	}
}

func TestTheHelpNamesEveryCauseOfOverdueUploads(t *testing.T) {
	for _, cause := range tiering.Causes() {
		if !strings.Contains(tieredOverdue.help, string(cause)) {
			t.Errorf("%s lacks %q", tieredOverdue.name, cause)
		}
	}
}
