package findings

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/volume"
)

type incident struct {
	name string
	want kinds
	// ownDisk puts the data of node 3 on a volume.
	ownDisk bool
	cause   func(s *site, disk *volume.Volume) (repair func())
}

var incidents = []incident{
	{name: "a broker down", want: kinds{finding.BrokerDown}, cause: func(s *site, _ *volume.Volume) func() {
		s.Kill(2)
		return func() { s.Up(2) }
	}},
	{name: "two brokers down", want: kinds{finding.QuorumLost}, cause: func(s *site, _ *volume.Volume) func() {
		s.Kill(2)
		s.Kill(3)
		return func() { s.Nodes[1:].Start() }
	}},
	{name: "a full disk", want: kinds{finding.DiskFull}, ownDisk: true, cause: func(s *site, disk *volume.Volume) func() {
		ballast := filepath.Join(disk.Dir(), "ballast")
		s.must(os.MkdirAll(ballast, 0o700))
		// Other programs go on writing, and take the space that the node frees.
		filler := &rig.Process{}
		s.must(filler.Exec("sh", "-c", `n=0; while :; do for size in 64M 1M 16K; do
			while fallocate -l $size "$0/$((n += 1))" 2>/dev/null; do :; done; rm "$0/$n"; done; sleep 2; done`, ballast))
		s.t.Cleanup(filler.Kill)
		return func() {
			filler.Kill()
			s.must(os.RemoveAll(ballast))
		}
	}},
	{name: "a slow disk", want: kinds{finding.DiskSlow}, ownDisk: true, cause: func(s *site, disk *volume.Volume) func() {
		s.must(disk.Limit(volume.Limits{Delay: 700 * time.Millisecond}))
		return func() { s.must(disk.Limit(volume.Limits{})) }
	}},
	{name: "a rolling restart", cause: func(s *site, _ *volume.Volume) func() {
		for _, node := range s.Nodes {
			node.Stop()
			time.Sleep(20 * time.Second) // longer than a scrape interval
			node.Start()
			s.awaitScreens(nil)
			if names, err := s.firing(s.t.Context()); len(names) > 0 || err != nil {
				s.t.Errorf("the restart of node %d fires %v: %v", node.Node.ID, names, err)
			}
		}
		return func() {}
	}},
	{name: "too few replicas", want: kinds{finding.BrokerDown, finding.UnderMinISR}, cause: func(s *site, _ *volume.Volume) func() {
		s.CreateTopic("payments", 1, "min.insync.replicas=3")
		s.produce("payments")
		s.Nodes[1].Stop()
		return func() { s.Up(2) }
	}},
	{name: "an expired certificate", want: kinds{finding.CertificateExpired}, cause: func(s *site, _ *volume.Volume) func() {
		renew(s.t, s.Cluster, s.Nodes[0].Node, time.Now().Add(30*time.Second))
		return func() {
			// The alert fires before the expiry, so the other views may all agree before the history's next check.
			testkit.Until(s.t, "the history has the expiry", func() bool {
				_, ongoing, _ := s.history()
				return slices.Contains(ongoing, finding.CertificateExpired)
			})
			renew(s.t, s.Cluster, s.Nodes[0].Node, time.Now().AddDate(1, 0, 0))
		}
	}},
	{name: "a stuck consumer", want: kinds{finding.GroupLate}, cause: func(s *site, _ *volume.Volume) func() {
		s.run("group", "expect", "billing", "--max-delay", "30s")
		s.workMs.Store(time.Hour.Milliseconds())
		return func() { s.workMs.Store(0) }
	}},
	{name: "a slow consumer", want: kinds{finding.GroupLate}, cause: func(s *site, _ *volume.Volume) func() {
		s.run("group", "expect", "billing", "--max-delay", "30s")
		s.workMs.Store(750)
		return func() { s.workMs.Store(0) }
	}},
	{name: "expired records", want: kinds{finding.RecordsExpired}, cause: func(s *site, _ *volume.Volume) func() {
		s.CreateTopic("sensors", 1, "retention.ms=10000", "segment.ms=3000")
		s.produce("sensors")
		s.consume("alarms", "sensors")()
		time.Sleep(45 * time.Second) // the consumer is down for longer than the retention
		s.consume("alarms", "sensors")
		return func() {
			// An acknowledgement covers only what has been found, and the last deletions are found one sample later.
			testkit.Until(s.t, "the whole loss is found", func() bool {
				out, _ := s.command("lag", "--once", "--format", "json").Output()
				return strings.Contains(strings.Join(strings.Fields(string(out)), ""), fmt.Sprintf(`"to":%d`, s.resumedAt))
			})
			s.run("history", "acknowledge", "--group", "alarms", "--yes")
		}
	}},
}

func TestAllViewsReportTheSameFindings(t *testing.T) {
	for _, in := range incidents {
		t.Run(in.name, func(t *testing.T) {
			t.Parallel()
			var disk *volume.Volume
			var dir string
			if in.ownDisk {
				disk = newVolume(t)
				dir = filepath.Join(disk.Dir(), "data")
			}
			s := startSite(t, dir)
			s.awaitClear(nil)
			repair := in.cause(s, disk)
			s.awaitFindings(in.want)
			t.Logf("during the incident:\n%s", s.text())
			repair()
			s.awaitClear(in.want)
			t.Logf("afterwards:\n%s", s.text())
		})
	}
}

func newVolume(t *testing.T) *volume.Volume {
	testkit.NeedRoot(t)
	if err := volume.Check(volume.Ext4); err != nil {
		testkit.Missing(t, "a model of a volume", err.Error())
	}
	disk, err := volume.New(t.TempDir(), volume.Options{FileSystem: volume.Ext4, Bytes: 1 << 30})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { disk.Close() })
	return disk
}
