package survey

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

func TestACommitFromAnEpochThatTheLogLacksIsUndecided(t *testing.T) {
	for answer, wantGaps := range map[cluster.EpochEnd]int{
		{Epoch: 1, End: 130}: 0,
		{Epoch: 1, End: 110}: 0,
		{Epoch: 0, End: 125}: 1,
		{Epoch: 0, End: 120}: 1,
		{Epoch: 0, End: 101}: 1,
	} {
		r := line.Reading{Facts: line.Facts{Committed: boundary.At(120)}}
		asked := cluster.Epoch{Epoch: 1}
		readEpoch(&r, asked, cover.Of(map[cluster.Epoch]cluster.EpochEnd{asked: answer}))
		if len(r.Gaps) != wantGaps || r.EpochEnd != boundary.At(answer.End) {
			t.Errorf("%+v: the epoch ends at %v, with the gaps %v", answer, r.EpochEnd, r.Gaps)
		}
	}
}
