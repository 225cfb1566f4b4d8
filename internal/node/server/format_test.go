package server

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// formatAsKafka gives a node a disk with only meta.properties and those other files. Its id is the same each time.
func (c *cluster) formatAsKafka(id int, others ...string) {
	c.t.Helper()
	disk := vfs.NewMem()
	meta := fmt.Sprintf("version=1\nnode.id=%d\ncluster.id=%s\ndirectory.id=%s\n", id, testClusterID, types.UUID{0: byte(id + 1)})
	err := errors.Join(disk.MkdirAll("/data"), checkpoint.WriteFile(disk, "/data/"+logdir.MetaPropertiesFile, []byte(meta)))
	for _, name := range others {
		err = errors.Join(err, checkpoint.WriteFile(disk, "/data/"+name, nil))
	}
	if err != nil {
		c.t.Fatal(err)
	}
	c.disks[id] = disk
}

func TestABrokerThatKafkaHasFormattedStartsAndIsNotTrustedWithOldRecords(t *testing.T) {
	t.Parallel()
	c := newCluster(t, rig.Controller, rig.Broker, rig.Broker)
	c.set = []string{c.staticVoters(0), "default.replication.factor=2", "min.insync.replicas=2"}
	c.format(config.Format{}, 0)
	c.start(0)
	c.formatAsKafka(1, checkpoint.RecoveryPointFile)
	c.refuses(1, "has no metadata log")
	c.formatAsKafka(1)
	c.formatAsKafka(2, "bootstrap.checkpoint") // as before Kafka 4.4
	c.start(1, 2)
	c.createTopic(1, "t")
	writeOne(t, persistentClient(t, c.clientAddr(1)), "t")

	// The last leader loses all files but one, and comes back first.
	c.stop(2)
	c.awaitPartition(1, "t", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 1 && len(p.ISR) == 1 })
	c.stop(1)
	c.formatAsKafka(1)
	c.start(1)
	c.awaitPartition(1, "t", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == -1 })
	c.start(2)
	if offset := writeOne(t, persistentClient(t, c.clientAddr(1)), "t"); offset != 1 {
		t.Errorf("the second record has offset %d", offset)
	}
}

func TestAutoJoinCountsAtTheStartAndOnlyOnce(t *testing.T) {
	t.Parallel()
	c := newCluster(t, combined, rig.Controller)
	c.listControllers(0, 1)
	c.format(config.Format{Standalone: true}, 0)
	c.format(config.Format{NoInitialControllers: true}, 1)
	c.start(0, 1)
	c.stop(1)
	c.set = append(c.set, "controller.quorum.auto.join.enable=true")
	c.start(1)
	c.awaitVote(1)

	removal := &kmsg.RemoveRaftVoterRequest{VoterID: 1, VoterDirectoryID: c.awaitVoters(0, 0, 1)[1]}
	askUntil(c, 0, removal, func(r *kmsg.RemoveRaftVoterResponse) bool {
		return r.ErrorCode == 0 || r.ErrorCode == int16(kerrors.VoterNotFound)
	})
	testkit.Until(t, "the controller to hear of its removal", func() bool {
		admin := c.nodes[1].out.find(t, `admin +(http://[^/]+)`)
		return strings.Contains(awaitStatus(t, admin+"/readyz?in-sync", http.StatusServiceUnavailable), "no voter")
	})
	c.stop(1)
	c.start(1)
	c.nodes[1].logs.find(t, `(auto.join.enable is set but not in force)`)
	c.awaitVoters(0, 0)
}
