package match

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/types"
)

// TestAQueueGivesTheTrueClassOrAnOpenOne hides a part of the runs, of the losses and of the letters.
func TestAQueueGivesTheTrueClassOrAnOpenOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		truth := rapid.SliceOfN(rapid.SampledFrom([]Word{NoEffect, GivenUp, InHand}), 1, 12).Draw(t, "truth")
		end := int64(len(truth))
		report, letters := &types.QueueReport{Start: end, Delivered: end, End: end, Notes: &types.QueueNotes{}}, map[int64]bool{}
		settled := true // every record that was given up is listed or has a letter
		for i, w := range truth {
			switch offset := int64(i); w {
			case InHand:
				report.Start, report.Runs = min(report.Start, offset), append(report.Runs, types.QueueRun{First: offset, Last: offset})
			case GivenUp:
				listed, lettered := rapid.Bool().Draw(t, "listed"), rapid.Bool().Draw(t, "lettered")
				if report.Notes.GivenUp++; listed {
					report.Notes.Losses = append(report.Notes.Losses, types.QueueLoss{First: offset, Last: offset, Reason: types.LossRejected})
				}
				if settled = settled && (listed || lettered); lettered {
					letters[offset] = true
				}
			}
		}
		shown := rapid.IntRange(0, len(report.Runs)).Draw(t, "runs")
		report.Runs, report.MoreRuns = report.Runs[:shown], shown < len(report.Runs)
		ours, kafka := NewQueue(report.Start, report, letters), NewQueue(report.Start, nil, letters)
		for i, want := range truth {
			got, _ := ours.fate(int64(i))
			if got != want && (got.Level() != Open || settled && !report.MoreRuns) {
				t.Fatalf("offset %d is %s, and not %s", i, got, want)
			}
			if got, _ = kafka.fate(int64(i)); got == NoEffect || got != want && got.Level() != Open {
				t.Fatalf("without a report, offset %d is %s, and not %s", i, got, want)
			}
		}
	})
}
