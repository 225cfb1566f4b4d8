package server

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
)

// In these tests, something only looks like the trigger of an automatic action.

func TestOnlyAnotherDirectoryIDPassesForAMount(t *testing.T) {
	const file = "/b/meta.properties"
	c := side{cluster: newCluster(t, "controller", "broker")}
	c.cluster.set = []string{c.staticVoters(0), "log.dirs=/a,/b"}
	c.format(config.Format{}, 1)
	disk := c.disks[1]
	meta, err := logdir.ReadMetaProperties(disk, "/b")
	c.must(err)
	text, err := checkpoint.ReadFile(disk, file, 1<<20)
	c.must(err)
	s := newServer(c.config(1), Options{fs: disk})
	after := func(change string, failure error, exits bool) {
		c.must(failure)
		if err := s.checkNotHidden(&logdir.Dir{Path: "/b", ID: meta.DirectoryID}); (err != nil) != exits {
			t.Errorf("the file is %s: %v", change, err)
		}
	}
	after("saved with a comment", checkpoint.WriteFile(disk, file, append(text, "# second disk\n"...)), false)
	after("emptied", checkpoint.WriteFile(disk, file, nil), false)
	after("removed", disk.Remove(file), false)
	after("that of another disk", disk.Rename("/a/meta.properties", file), true)
}

func TestNoMetaPropertiesAreWrittenForTheLogsOfAnotherNode(t *testing.T) {
	const file = "/a/meta.properties"
	c := side{cluster: newCluster(t, "controller", "broker", "broker")}
	c.cluster.set = []string{c.staticVoters(0), "default.replication.factor=1", "log.dirs=/a"}
	c.startWithID(testClusterID, 0, 1)
	c.createTopic(1, "t")
	writeOne(t, persistentClient(t, c.clientAddr(1)), "t")
	c.stop(1)
	c.must(c.disks[1].Remove(file))
	c.disks[2] = c.disks[1]
	c.cluster.set = append(c.cluster.set, "initial.broker.registration.timeout.ms=300")
	c.refuses(2, "meta.properties")
	if _, err := c.disks[2].Stat(file); err == nil {
		t.Error("node 2 has written the file")
	}
}
