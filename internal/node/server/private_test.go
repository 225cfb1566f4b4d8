package server

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestOnlyTheOwnerMayReadTheMetadataLog(t *testing.T) {
	dir := t.TempDir()
	// check starts and stops a node. Then it opens the metadata to all, as Apache Kafka leaves it.
	check := func(when string) {
		n := startNodeOn(t, vfs.OS(), dir)
		n.out.find(t, `clients +(\S+)`)
		n.end(t)
		seen := 0
		err := filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil || !strings.Contains(path, "__cluster_metadata") && info.Name() != "bootstrap.checkpoint" {
				return err
			}
			seen++
			if info.Mode()&0o077 != 0 {
				t.Errorf("%s: %s has mode %v", when, path, info.Mode())
			}
			return os.Chmod(path, info.Mode()|0o044)
		})
		if err != nil || seen < 4 {
			t.Fatalf("%s: %d files, %v", when, seen, err)
		}
	}
	check("in a new directory")
	check("in a directory that was open")
}
