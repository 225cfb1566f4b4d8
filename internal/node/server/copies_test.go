package server

import (
	"crypto/rand"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// smallDisk says that it has so much of a megabyte free, until it grows.
type smallDisk struct {
	vfs.FS
	usableBytes int64
	hasGrown    atomic.Bool
}

func (d *smallDisk) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	if d.hasGrown.Load() {
		return d.FS.Usage(dir)
	}
	return 1_000_000, d.usableBytes, nil
}

// holdsCopiesWithout starts node 0 twice on a small disk, with dir empty. It leaves the node running.
func (s *choreScene) holdsCopiesWithout(dir string) *smallDisk {
	s.start(1, 2)
	s.rename(0, dir, "/unmounted")
	s.empty(dir)
	s.set = append(s.set, "log.dir.min.free.bytes=0", "log.dir.reserve.bytes=0")
	disk := &smallDisk{FS: s.disks[0], usableBytes: 500}
	for start := range 2 {
		if start > 0 {
			s.stop(0)
		}
		s.nodes[0] = runNode(s.config(0), disk)
		if said := s.nodes[0].logs.find(s.t, `(do not fit|created a log)`); said != "do not fit" {
			s.t.Fatalf("at start %d, the node has %s", start, said)
		}
		s.awaitMetadata(0, 3, len(choreRecords)+1)
	}
	return disk
}

func replicasThatDoNotFitWaitForTheirDisk(s *choreScene) {
	s.holdsCopiesWithout("/b")
	s.hasRecords("on-a")
	awaitSeries(s.t, s.nodes[0].out.find(s.t, `admin +(http://[^/]+)`), `tidemark_data_directory_offline{dir="/b"} 1`)
	s.stop(0)
	s.must(s.disks[0].Remove("/b"))
	s.rename(0, "/unmounted", "/b")
	s.start(0)
	s.hasEverything()
	if logged := s.nodes[0].logs.find(s.t, `(?s)(.*)`); strings.Contains(logged, "-b-0.") { // the name of a stray; empty logs did fit
		s.t.Errorf("the node has set logs with records aside:\n%s", logged)
	}
}

func replicasAreCopiedToAMountPointWhenTheyFit(s *choreScene) {
	s.holdsCopiesWithout("/a").hasGrown.Store(true)
	s.hasEverything()
}

func replicasThatFitAreCopiedBesideOneThatDoesNot(s *choreScene) {
	s.start(1, 2)
	large := &kgo.Record{Topic: "on-b", Value: make([]byte, 100_000)}
	_, _ = rand.Read(large.Value) // it never fails
	s.must(persistentClient(s.t, s.clientAddr(1)).ProduceSync(s.t.Context(), large).FirstErr())
	s.empty("/b")
	s.set = append(s.set, "log.dir.min.free.bytes=0", "log.dir.reserve.bytes=0")
	disk := &smallDisk{FS: s.disks[0], usableBytes: 200_000}
	s.nodes[0] = runNode(s.config(0), disk)
	s.nodes[0].logs.find(s.t, `(do not fit)`)
	for topic, want := range map[string]bool{"late-b": true, "on-b": false} {
		if _, err := disk.Stat("/a/" + topic + "-0"); (err == nil) != want {
			s.t.Fatalf("%s is copied: %t", topic, err == nil)
		}
	}
	disk.hasGrown.Store(true)
	s.hasEverything()
}
