package alerts

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
)

// The series of one cluster, scraped once a minute. Counters grow by 1 per second.
const (
	ofBoth = `kafka_brokers{} 3x10
		kafka_topic_partition_leader{topic="t",partition="0"} LEADERx10
		kafka_topic_partition_under_replicated_partition{topic="t",partition="0"} 1x10
		tidemark_group_members{group="g"} 3x10`
	ofNodes = `tidemark_fsync_errors_total{} 0x10
		tidemark_disk_free_bytes{dir="/d"} 50x10
		tidemark_disk_size_bytes{dir="/d"} 100x10
		tidemark_acked_not_durable_bytes{} 7x10
		tidemark_topic_bytes_in_total{topic="t"} 0+60x10
		tidemark_topic_bytes_out_total{topic="t"} 0+60x10
		tidemark_request_stage_seconds_bucket{api="Produce",stage="wait",le="1"} 0+60x10
		tidemark_request_stage_seconds_bucket{api="Produce",stage="wait",le="+Inf"} 0+60x10
		tidemark_fsync_seconds_bucket{log="data",le="1"} 0+60x10
		tidemark_fsync_seconds_bucket{log="data",le="+Inf"} 0+60x10
		tidemark_requests_total{api="Fetch",error="CORRUPT_MESSAGE"} 0+60x10
		tidemark_connections{listener="A"} 5x10
		tidemark_metadata_high_watermark{} 9x10
		tidemark_metadata_applied_offset{} 8x10
		tidemark_tiered_overdue_seconds{topic="t",cause="busy"} 20x10
		tidemark_tiered_uploaded_bytes_total{} 0+60x10
		tidemark_tiered_downloaded_bytes_total{} 0+60x10
		tidemark_backup_age_seconds{} 30x10
		tidemark_backup_age_limit_seconds{} 30x10
		tidemark_backup_hold_seconds{} 1x10`
	ofExporters = `tidemark_survey_ok{} 1x10
		tidemark_group_read_failed{group="g"} 1x10
		tidemark_line_verdict{group="g",topic="t",partition="0",verdict="SKIPPED"} 1x10
		tidemark_line_unread_age_seconds{group="g",topic="t",partition="0"} 40x10
		tidemark_line_unread_records{group="g",topic="t",partition="0"} 6x10
		tidemark_line_effect_behind_records{group="g",topic="t",partition="0"} 4x10
		kafka_consumergroup_lag{consumergroup="g",topic="t",partition="0"} 10x10
		tidemark_line_effects_total{group="g",topic="t",partition="0",outcome="done"} 0+60x10
		tidemark_line_oldest_inflight_age_seconds{group="g",topic="t",partition="0"} 2x10`
)

// shown has, for each panel by its id, the sum of its series for the cluster "main", and for both clusters.
var shown = map[string]map[int][2]float64{
	"brokers": {
		1: {1, 1}, 2: {1, 2}, 3: {3, 6}, 4: {0, 0}, 5: {0.5, 0.5}, 6: {14, 28}, 7: {2, 4}, 8: {2, 4}, 9: {0.99, 1.98},
		10: {0.99, 1.98}, 11: {2, 4}, 12: {10, 20}, 13: {100, 200}, 14: {2, 4}, 15: {20, 40}, 16: {2, 4}, 17: {30, 60}, 18: {2, 4},
	},
	"groups": {1: {1, 2}, 2: {1, 2}, 3: {40, 40}, 4: {3, 6}, 5: {1, 2}, 6: {6, 12}, 7: {4, 8}, 8: {10, 20}, 9: {1, 2}, 10: {2, 4}},
}

// scrapeOf returns the series of two nodes and two exporters. label is empty for a cluster without one.
func scrapeOf(label, leader string) (all []series) {
	for _, source := range [][2]string{{"tidemark", ofNodes}, {"tidemark-exporter", ofExporters}} {
		for line := range strings.Lines(strings.ReplaceAll(ofBoth, "LEADER", leader) + "\n" + source[1]) {
			words := strings.Fields(line)
			for i := range 2 {
				target := fmt.Sprintf(`{%sjob=%q,instance="%[2]s-%d",`, label, source[0], i)
				all = append(all, series{strings.Replace(words[0], "{", target, 1), words[1]})
			}
		}
	}
	return all
}

// Two clusters have the same topic, group and instance names, and the partition is offline in one of them. Without any
// data, a panel must be empty, and not show a reassuring 0.
func TestDashboardsCountEverythingOnce(t *testing.T) {
	both := append(scrapeOf(`cluster="main",`, "-1"), scrapeOf(`cluster="mirror",`, "1")...)
	tests := []unitTest{
		{Name: "one of two clusters", Interval: "1m", Series: both},
		{Name: "two clusters", Interval: "1m", Series: both},
		{Name: "no label cluster", Interval: "1m", Series: scrapeOf("", "-1")},
		{Name: "no data", Interval: "1m"},
	}
	for name, panels := range shown {
		var board struct {
			Panels []struct {
				ID      int
				Targets []struct{ Expr string }
			}
		}
		text, err := os.ReadFile("../../../monitoring/grafana-" + name + ".json")
		if err != nil || json.Unmarshal(text, &board) != nil || len(board.Panels) != len(panels) {
			t.Fatalf("%s has %d panels, want %d: %v", name, len(board.Panels), len(panels), err)
		}
		for _, p := range board.Panels {
			for _, target := range p.Targets {
				ask := func(cluster string, want ...sample) query {
					expr := strings.NewReplacer("$cluster", cluster, "$instance", ".*", "$group", ".*").Replace(target.Expr)
					return query{"round(sum(" + expr + "), 0.01)", "10m20s", want}
				}
				one, two := sample{"{}", panels[p.ID][0]}, sample{"{}", panels[p.ID][1]}
				for i, q := range []query{ask("main", one), ask(".*", two), ask(".*", one), ask(".*")} {
					tests[i].Queries = append(tests[i].Queries, q)
				}
			}
		}
	}
	runUnitTests(t, tests)
}
