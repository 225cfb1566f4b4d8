package incidents

import (
	"os"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestBackupCommandsPassAHealthyCluster(t *testing.T) {
	t.Parallel()
	bucket := t.TempDir()
	url := "file://" + bucket
	var args []string
	for _, setting := range append([]string{"remote.log.storage.url=" + url, "backup.enable=true", "backup.interval.ms=500"}, settings...) {
		args = append(args, "--set", setting)
	}
	node := testkit.StartServer(t, "", args...)
	s := newSite(t, node.Bootstrap())
	s.awaitCluster(1)
	s.tm("topic create busy --partitions 1 --config retention.bytes=4000").wants(0)
	s.feed("busy")
	s.flags = append(s.flags, "--timeout", "2m")
	s.tm("backup now").wants(0)
	testkit.AwaitMetric(t, node.Admin, "tidemark_backup_age_limit_seconds", "300")
	folders, err := os.ReadDir(bucket)
	s.must(err)
	h := &healthySite{site: s, names: strings.NewReplacer("{bucket}", url, "{cluster}", folders[0].Name())}
	for _, row := range rowsOfBackups {
		h.ask(row)
	}
}
