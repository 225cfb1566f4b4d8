package report

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

func volumeRun() *Results {
	r := &Results{Volume: true, Box: map[string]string{DiskJournal: "none"}}
	put(r, overloadFencings, peer.Strict, 0)
	put(r, overloadFencings, peer.Relaxed, 3)
	put(r, overloadP99, peer.Kafka, 100)
	put(r, overloadP99, peer.Strict, 200)
	put(r, volumeRate, peer.Volume, 100)
	put(r, volumeRate, peer.Strict, 85)
	return r
}

func TestRunOnVolumesEndsWithItsOwnGoals(t *testing.T) {
	_, goals, _ := strings.Cut(volumeRun().Markdown(), "\n## Goals\n")
	wantLines(t, goals,
		"overload, `strict` | at most 0 | 0 | yes |",
		"overload, `relaxed` | at most 0 | 3.00 | **no** |",
		"overload, `replicated`, times Kafka | at most 1 |  | not measured |",
		"overload, `strict`, times Kafka | at most 1 | 2.00 | **no** |",
		"times the bare volume | at least 0.85 | 0.85 | yes |",
	)
}

func TestRunOnVolumesFillsOnlyItsOwnSection(t *testing.T) {
	texts := fillAs(t, "volume", volumeRun())
	if texts[0] != readFile(t, Pages[0].Path) {
		t.Error("the README has changed")
	}
	before, _, _ := strings.Cut(readFile(t, Pages[1].Path), "<!-- bench:volume -->")
	wantLines(t, texts[1], before, "MB/s |  |  | 85.0 (1 of 3 rounds) |", "local disk: none", "wrote 100 MB/s")
}
