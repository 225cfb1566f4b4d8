package server

import (
	"strings"
	"sync/atomic"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// smallDisk says that it has room for hardly a batch, until it grows.
type smallDisk struct {
	vfs.FS
	hasGrown atomic.Bool
}

func (d *smallDisk) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	if d.hasGrown.Load() {
		return d.FS.Usage(dir)
	}
	return 10_000, 500, nil
}

// holdsCopiesWithout starts node 0 twice on a small disk, with dir empty. It leaves the node running.
func (s *choreScene) holdsCopiesWithout(dir string) *smallDisk {
	s.start(1, 2)
	s.rename(0, dir, "/unmounted")
	s.empty(dir)
	s.set = append(s.set, "log.dir.min.free.bytes=0", "log.dir.reserve.bytes=0")
	disk := &smallDisk{FS: s.disks[0]}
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
	if logged := s.nodes[0].logs.find(s.t, `(?s)(.*)`); strings.Contains(logged, "-stray") {
		s.t.Errorf("the node has set logs aside:\n%s", logged)
	}
}

func replicasAreCopiedToAMountPointWhenTheyFit(s *choreScene) {
	s.holdsCopiesWithout("/a").hasGrown.Store(true)
	s.hasEverything()
}
