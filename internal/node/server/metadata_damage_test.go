package server

import (
	"bytes"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
)

// flipBitIn changes a file of node 0 where it first has the text.
func (c *cluster) flipBitIn(path, text string) (undo func()) {
	c.t.Helper()
	good, err := checkpoint.ReadFile(c.disks[0], path, 1<<24)
	at := bytes.Index(good, []byte(text))
	if err != nil || at < 0 {
		c.t.Fatalf("%s lacks %q: %v", path, text, err)
	}
	write := func(data []byte) {
		if err := checkpoint.WriteFile(c.disks[0], path, data); err != nil {
			c.t.Fatal(err)
		}
	}
	bad := slices.Clone(good)
	bad[at] ^= 1
	write(bad)
	return func() { write(good) }
}

// A single node refuses a flipped bit in its metadata. The file from a backup cures that. Without one, a recovery
// loses only the batch that was hit, and lets retention delete nothing.
func TestSingleNodeWithDamagedMetadata(t *testing.T) {
	const segment = "/data/__cluster_metadata-0/00000000000000000000.log"
	c := newCluster(t, "broker,controller")
	c.set = []string{c.staticVoters(0)}
	c.start(0)
	for _, name := range []string{"ledger", "filler", "orders"} {
		c.createTopic(0, name)
	}
	c.stop(0)

	undo := c.flipBitIn("/data/bootstrap.checkpoint", "metadata.version")
	c.refuses(0, "Put /data/bootstrap.checkpoint back")
	undo()
	undo = c.flipBitIn(segment, "filler")
	c.refuses(0, "tidemark cluster recover")
	c.refuses(0, "00000000000000000000.log is damaged from byte")
	undo()
	c.start(0)
	c.awaitMetadata(0, 1, 3)
	c.stop(0)

	c.flipBitIn(segment, "filler")
	r, err := c.recover(0, true)
	held := config.HeldSetting{Topic: "orders", Key: "retention.ms", Was: "604800000", Inherited: true}
	if err != nil || !r.Done || !r.Incomplete || r.Topics != 2 || !slices.Contains(r.Held, held) {
		t.Fatalf("recovered %+v, %v", r, err)
	}
	c.start(0)
	for _, name := range []string{"ledger", "orders"} {
		c.awaitPartition(0, name, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == 0 })
		req := kmsg.NewPtrDescribeConfigsRequest()
		req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, ConfigNames: []string{"retention.ms"}}}
		askUntil(c, 0, req, func(r *kmsg.DescribeConfigsResponse) bool {
			return len(r.Resources[0].Configs) == 1 && *r.Resources[0].Configs[0].Value == "-1"
		})
	}
}
