package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/tidemarktest"
)

func TestAGroupContinuesWhereItWasAfterAnImport(t *testing.T) {
	old := shell{t, tidemarktest.Start(t, tidemarktest.Options{}).BootstrapServers()}
	old.run(0, nil, "topic create orders")
	old.says(0, "a\nb\nc\nd\ne\n", "produce orders")
	old.run(0, nil, "topic empty orders --before 2 --yes")
	old.run(0, nil, "group reset billing --topic orders --to 3 --yes")
	saved := filepath.Join(t.TempDir(), "billing.json")
	old.run(0, nil, "group save billing "+saved)
	export := testkit.WriteFile(t, "orders.jsonl", []byte(old.run(0, nil, "consume orders --export")))

	s := shell{t, tidemarktest.Start(t, tidemarktest.Options{}).BootstrapServers()}
	restore := "group restore billing " + saved + " --imported " + export + " --yes"
	s.run(0, nil, "topic create orders")
	s.says(4, "", restore, "does not begin with the 3 exported records")
	s.prints("produce orders --import "+export, "")
	s.says(4, "", "group restore billing "+saved+" --yes", "add --imported", "add --ignore-topic-ids")
	s.says(0, "", restore+" --format json", `"after": 1`)
	s.prints("consume orders --from 1 -e", "d\ne\n")

	// Other records after the import are no reason for a warning, but a second import is.
	s.says(0, "f\n", "produce orders")
	if said := s.run(0, nil, restore); strings.Contains(said, "warning") {
		t.Errorf("after one import: %s", said)
	}
	s.says(0, "", "produce orders --import "+export+" --dry-run", "note: orders is not empty")
	s.says(0, "", "produce orders --import "+export, "note: orders is not empty", "--resume")
	s.says(0, "", restore, "warning: orders repeats 3 exported records after the import")

	// In a topic that was emptied, the import does not begin at offset 0.
	old.run(0, nil, "topic empty orders --yes")
	old.prints("produce orders --import "+export, "")
	old.says(0, "", restore+" --format json", `"after": 6`)
}
