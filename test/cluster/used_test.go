package cluster

import (
	"flag"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

var used = flag.Bool("used", false, "run on used clusters: separate controllers, unlike brokers, a half-full disk, little memory, abandoned clients")

// usedBrokers were set up at different times. Each has its own names for its two data directories, and its own settings.
var usedBrokers = []struct {
	firstDir, secondDir string
	settings            []string
}{
	{"data", "data", []string{memoryLimit(128), "log.scrub.interval.ms=5000"}},
	{"kafka-logs", "srv/kafka/logs-2", []string{memoryLimit(192), "log.index.interval.bytes=1024", "log.journal.bytes=0"}},
	{"tidemark.d", "added later", []string{memoryLimit(256), "replica.fetch.max.bytes=65536", "log.cleaner.threads=2"}},
}

func memoryLimit(sizeMiB int) string { return fmt.Sprint("node.memory.bytes=", sizeMiB<<20) }

// describeUsed is describe for a broker of a used cluster. Its second data directory is on a disk that is half full.
func (n *node) describeUsed(t *testing.T, l layout) rig.NodeSpec {
	t.Helper()
	own := usedBrokers[n.id-1]
	spec := n.describe(t, l, own.firstDir)
	if len(n.dirs) == 1 {
		n.dirs = append(n.dirs, filepath.Join(n.addDisk(t, l).Mount, own.secondDir))
	}
	fillHalf(t, n.disks[len(n.disks)-1])
	spec.Dirs = n.dirs
	spec.Settings = own.settings
	if !l.combined {
		spec.Roles = rig.Broker
	}
	return spec
}

// describeController gives it a disk that can lose power, if the brokers have their metadata on such a one.
func (n *node) describeController(t *testing.T, l layout) rig.NodeSpec {
	t.Helper()
	own := layout{fileSystem: l.fileSystem}
	if l.disks == everything || l.disks == metadataApart {
		own.disks = everything
	}
	spec := n.describe(t, own, fmt.Sprint("controller-", n.id))
	spec.Roles = rig.Controller
	// It lacks the listeners of brokers, so its admin listener has no TLS, and cannot take a password.
	spec.Settings = []string{memoryLimit(128), "admin.ssl.listener=", "admin.metrics.login=false"}
	return spec
}

func fillHalf(t *testing.T, disk *testkit.Disk) {
	t.Helper()
	var usage syscall.Statfs_t
	if err := syscall.Statfs(disk.Mount, &usage); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(disk.Mount, "of-another-program")
	testkit.Run(t, "fallocate", "--length", fmt.Sprint(usage.Bavail*uint64(usage.Bsize)/2), path)
	testkit.Run(t, "sync", "--file-system", path)
}

// TestUsedCluster is the one test that has such a cluster without -used. It then has fewer abandoned clients.
func TestUsedCluster(t *testing.T) {
	t.Parallel()
	newLoad(newCluster(t, layout{used: true, settings: impatient})).suffer(10,
		fault{"kill, and the others take its clients over", func(l *load, n *node) {
			n.Kill()
			l.awaitAcks()
			l.checkAbandoned()
			l.abandon(clientsAtOnce)
			l.start(n)
		}},
		fault{"kill all", func(l *load, _ *node) { l.killAndStart(l.machines()...) }},
	)
}
