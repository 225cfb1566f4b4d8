package staged

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

func TestADoubtAboutAReaderWithoutCommitsLeavesARetentionDecided(t *testing.T) {
	for why, decided := range map[string]bool{
		"old records are not read yet, and the group has never committed": true,
		"the broker does not answer":                                      false,
	} {
		now := state()
		now.Groups[0].Lines[0].Gaps = cover.Gaps{{Cause: cover.NotRead, What: "the pace", Why: why}}
		p := &Plan{Kind: Retention, Topic: "orders", Settings: map[string]string{"retention.ms": "7200000"}}
		if gaps := cover.GapsOf(p.Risks(&Reading{Before: now, Now: now})); (len(gaps) == 0) != decided {
			t.Errorf("%s: the gaps are %v", why, gaps)
		}
	}
}
