package admin

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

func TestTurningTieringOffCountsWhatAnyReplicaMayLack(t *testing.T) {
	const logEnd = 100
	for _, c := range []struct {
		name   string
		report *tiering.Report
		want   int64
	}{
		{"nothing is uploaded", &tiering.Report{Start: 5, LocalStart: 5}, 0},
		{"a follower may begin after the leader", &tiering.Report{LocalStart: 20, TieredEnd: 80}, 80},
		{"the leader has not read the manifest", &tiering.Report{LocalStart: 20}, logEnd},
		{"the leader cannot read it", &tiering.Report{TieredEnd: 40, Cause: tiering.StoreFails}, logEnd},
		{"nobody tells", nil, logEnd},
	} {
		if got := highestLocalStart(c.report, logEnd); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}

func TestOnlyTheEndOfTieringLosesRecords(t *testing.T) {
	for e, want := range map[edit]bool{
		{tiering.EnableSetting, "true", "false"}:         true,
		{tiering.EnableSetting, " TRUE", unknownDefault}: true,
		{tiering.EnableSetting, "false", "true"}:         false,
		{"local.retention.ms", "-2", "1"}:                false,
		{"local.retention.bytes", "1000", "1"}:           false,
	} {
		if _, loses := e.consequence(); loses != want {
			t.Errorf("%v loses records: %v", e, loses)
		}
	}
}
