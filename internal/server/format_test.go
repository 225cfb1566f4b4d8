package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/scram"
)

// The first records of a node that has joined its cluster have no users, and the newest feature levels.
func TestFormatAddsADiskToANodeWithOtherFirstRecords(t *testing.T) {
	t.Parallel()
	user, err := scram.ParseArgument("SCRAM-SHA-512=[name=root,password=secret]", []byte("salt"))
	if err != nil {
		t.Fatal(err)
	}
	users := []scram.Credential{user}
	for name, c := range map[string]struct {
		args    config.Format
		refusal string // without a new disk
	}{
		"a user":        {config.Format{Users: users}, `--add-scram cannot add "root"`},
		"a release":     {config.Format{MetadataVersion: 30}, "--release-version cannot choose 30"},
		"format's file": {config.Format{Founders: users}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			format := func(dirs string, args config.Format) error {
				cfg, err := config.LoadServer(config.ServerSources{Flags: config.Flags{DataDir: dirs, Listen: "127.0.0.1:0", Admin: "none"}})
				if err == nil {
					_, err = Format(cfg, args)
				}
				return err
			}
			first, added := t.TempDir(), t.TempDir()
			if err := format(first, config.Format{}); err != nil {
				t.Fatal(err)
			}
			if err := format(first, c.args); (err == nil) != (c.refusal == "") || err != nil && !strings.Contains(err.Error(), c.refusal) {
				t.Errorf("without a new disk: %v, want %q", err, c.refusal)
			}
			if err := format(first+","+added, c.args); err != nil {
				t.Errorf("with a new disk: %v", err)
			}
			if _, err := os.Stat(filepath.Join(added, "meta.properties")); err != nil {
				t.Error(err)
			}
		})
	}
}
