package eventlog

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
)

func TestALiveQueryChecksOnlyLiveConditionsAndNeedsNoReader(t *testing.T) {
	c := New(Options{NodeID: 1})
	for range maxReaders { // they all wait for the disk
		c.readers <- struct{}{}
	}
	check := func() []Subject { return []Subject{{Name: "/data", ForMs: 6000}} }
	c.conditions.Store(&[]Condition{{Kind: finding.DiskFull, Check: check}, {Kind: finding.DiskHung, Live: true, Check: check}})
	a, err := c.Answer(t.Context(), &history.Query{Live: true})
	if err != nil || len(a.Events) != 1 {
		t.Fatal(a, err)
	}
	if e := a.Events[0]; e.TookMs != 6000 || e.Finding.Kind != finding.DiskHung || e.Finding.Subject != "/data" {
		t.Errorf("%+v: %+v", e, e.Finding)
	}
}
