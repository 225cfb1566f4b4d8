package rehearsal

import (
	"fmt"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// archives is how many topics the shop has beyond the six that its applications use all the time.
const archives = 24

func archive(i int) string { return fmt.Sprintf("archive.department-%02d.events", i) }

// writeArchives commits one transaction to all archives, and aborts another.
func (s *shop) writeArchives(c *site, value string) {
	s.t.Helper()
	cl := testkit.NewClient(s.t, append(c.admin.Options(), kgo.TransactionalID("archiver"))...)
	defer cl.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		var records []*kgo.Record
		for i := range archives {
			records = append(records, &kgo.Record{Topic: archive(i), Value: fmt.Append(nil, value, " committed=", end)})
		}
		s.must(cl.BeginTransaction(), cl.ProduceSync(s.t.Context(), records...).FirstErr(), cl.EndTransaction(s.t.Context(), end))
	}
	s.archived = append(s.archived, value+" committed=true")
}

// checkArchives checks that a read_committed consumer gets exactly the committed records.
func (s *shop) checkArchives(c *site) {
	s.t.Helper()
	for i := range archives {
		var got []string
		testkit.Until(s.t, "the last commit in "+archive(i), func() bool {
			got = nil
			for _, r := range s.committed(c, archive(i)) {
				got = append(got, string(r.Value))
			}
			return len(got) >= len(s.archived)
		})
		if diff := cmp.Diff(s.archived, got); diff != "" {
			s.t.Errorf("%s (-want +got):\n%s", archive(i), diff)
		}
	}
}
