package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// uncleanElections counts the elections in a metadata log that may have chosen a leader
// without all records (KIP-704).
func uncleanElections(t *testing.T, metadataDir string) (n int) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(metadataDir, "__cluster_metadata-0", "00000000000000000000.log"))
	if err != nil {
		t.Fatal(err)
	}
	changes := 0
	for b, err := range record.Batches(data) {
		if err != nil {
			t.Fatal(err)
		}
		if b.IsControl() {
			continue
		}
		for r, err := range b.Records(1 << 20) {
			if err != nil {
				t.Fatal(err)
			}
			m, err := recordschema.ParseFrame(r.Value)
			if err != nil {
				t.Fatal(err)
			}
			if c, ok := m.(*recordschema.PartitionChangeRecord); ok {
				changes++
				if c.LeaderRecoveryState == 1 {
					n++
				}
			}
		}
	}
	if changes == 0 {
		t.Fatal("no partition changed in that log")
	}
	return n
}

// TestCleanRestartWithAMetadataDirectory: with metadata.log.dir, the metadata directory
// has no partitions' logs to close. A restart is still clean, and so are its elections.
func TestCleanRestartWithAMetadataDirectory(t *testing.T) {
	dir, metadata := t.TempDir(), t.TempDir()
	n := startNode(t, dir, "metadata.log.dir="+metadata)
	oneTopic(t, n.out.find(t, `clients +(\S+)`))
	n.end(t)
	n = startNode(t, dir, "metadata.log.dir="+metadata)
	n.out.find(t, `clients +(\S+)`)
	n.end(t)
	if got := uncleanElections(t, metadata); got != 0 {
		t.Errorf("%d unclean elections after a clean stop", got)
	}
}
