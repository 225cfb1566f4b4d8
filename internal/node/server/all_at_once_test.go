package server

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// In these tests and scenes, the trigger of an automatic action happens on all nodes at once.

// noNodeMendsWhatAllLack: nobody is left to ask.
func noNodeMendsWhatAllLack(s *choreScene) {
	s.set = append(s.set, "initial.broker.registration.timeout.ms=300")
	for _, gone := range [][]string{
		{"/a"}, {"/b"}, {metadataLogInA}, {metadataLogInA + "/quorum-state"},
		{"/a/meta.properties", "/a/node-record", "/b/meta.properties", "/b/node-record"},
	} {
		var nodes []*node
		var before [][]string
		for id, whole := range s.made.now {
			disk := cloneOf(whole)
			for _, path := range gone {
				s.must(errors.Join(disk.RemoveAll(path), disk.MkdirAll("/a"), disk.MkdirAll("/b")))
			}
			s.disks[id] = disk
			before = append(before, s.storedFiles(disk, "/"))
			nodes = append(nodes, runNode(s.config(id), disk))
		}
		for id, n := range nodes {
			if err := <-n.done; err == nil || !strings.Contains(err.Error(), "could not make up for that") {
				s.t.Errorf("without %v, node %d has ended with %v", gone, id, err)
			}
			if after := s.storedFiles(s.disks[id], "/"); !slices.Equal(after, before[id]) {
				s.t.Errorf("without %v, the files of node %d were %v, and are %v", gone, id, before[id], after)
			}
		}
	}
}

func allNodesSetASecondLogAside(s *choreScene) {
	for id, disk := range s.made.now {
		s.copyTree(id, disk, "/a/on-a-0", "/b/on-a-0")
	}
	s.start(0, 1, 2)
	for _, n := range s.nodes {
		n.logs.find(s.t, `(the directory is renamed and kept)`)
	}
	s.hasEverything()
}

func allNodesStartAgainForARemovedSegment(s *choreScene) {
	s.set = append(s.set, "log.retention.check.interval.ms=100")
	s.start(0, 1, 2)
	s.hasEverything()
	for id, dir := range []string{"/a/on-a-0", "/b/on-b-0", "/a/late-a-0"} {
		s.must(s.disks[id].Remove(dir + "/00000000000000000000.log"))
	}
	for _, n := range s.nodes {
		n.logs.find(s.t, `(stopped for a restart)`)
	}
	s.hasEverything()
}

func allNodesExitUnderAMount(s *choreScene) {
	s.start(0, 1, 2)
	s.hasEverything()
	for _, disk := range s.disks { // what a running node sees of a mount
		other, err := checkpoint.ReadFile(disk, "/a/meta.properties", 1<<20)
		s.must(errors.Join(err, checkpoint.WriteFile(disk, "/b/meta.properties", other)))
	}
	for id, n := range s.nodes {
		if err := <-n.done; err == nil || !strings.Contains(err.Error(), "another disk has been mounted at /b") {
			s.t.Errorf("node %d has ended with %v", id, err)
		}
		s.nodes[id] = nil
		s.disks[id] = cloneOf(s.disks[id])
		s.copyTree(id, s.made.now[id], "/b/meta.properties", "/b/meta.properties")
	}
	s.start(0, 1, 2)
	s.hasEverything()
}

func allDisksHang(s *choreScene) {
	var hangs atomic.Bool
	answers := make(chan struct{})
	release := sync.OnceFunc(func() { close(answers) })
	defer release()
	for id, disk := range s.disks {
		s.disks[id] = errfs.Wrap(disk, errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
			if hangs.Load() && !strings.Contains(op.Path, types.ClusterMetadataTopic) {
				<-answers
			}
			return nil
		}})
	}
	s.start(0, 1, 2)
	s.hasEverything()
	hangs.Store(true)
	acked := make(chan error, 1)
	persistentClient(s.t, s.clientAddr(0)).Produce(s.t.Context(), &kgo.Record{Topic: "on-a"}, func(_ *kgo.Record, err error) { acked <- err })
	for _, n := range s.nodes {
		n.logs.find(s.t, `(the disk hangs)`)
	}
	release()
	s.must(<-acked)
	s.hasEverything()
}

// The controller tells each broker that the other one has all records.
func TestBrokersThatAllLackADiskWaitForItAndLoseNothing(t *testing.T) {
	testkit.WithoutRace(t, "its nodes would miss their heartbeats")
	t.Parallel()
	c := newCluster(t, "controller", "broker", "broker")
	c.set = []string{
		c.staticVoters(0), "log.dirs=/a,/b", "default.replication.factor=2", "min.insync.replicas=2",
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=200",
	}
	c.startWithID(testClusterID, 0, 1, 2)
	cl := persistentClient(t, c.clientAddr(1))
	for _, dir := range []string{"a", "b"} {
		c.createTopic(1, "on-"+dir)
		c.awaitFile("/"+dir+"/on-"+dir+"-0", 1, 2)
		writeOne(t, cl, "on-"+dir)
	}
	c.awaitDirectoriesOfReplicas()
	restartWith := func(from, to string) {
		for id := 1; id <= 2; id++ {
			c.stop(id)
			c.rename(id, from, to)
		}
		for id := 1; id <= 2; id++ {
			c.nodes[id] = runNode(c.config(id), c.disks[id])
			c.awaitMetadata(id, id, 2)
		}
	}
	restartWith("/b", "/unmounted")
	writeOne(t, cl, "on-a")
	for id := 1; id <= 2; id++ {
		if _, err := c.disks[id].Stat("/a/on-b-0"); err == nil {
			t.Errorf("broker %d has begun an empty log", id)
		}
	}
	restartWith("/unmounted", "/b")
	if offset := writeOne(t, cl, "on-b"); offset < 1 {
		t.Errorf("the second record has offset %d", offset)
	}
}
