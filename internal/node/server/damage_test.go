package server

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// tear adds a page of zeros and a whole batch to a log, as a disk does that writes pages out of order.
func tear(t *testing.T, disk vfs.FS, path string) {
	t.Helper()
	data, err := checkpoint.ReadFile(disk, path, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	first, err := record.Parse(data)
	if err != nil {
		t.Fatal(err)
	}
	later := bytes.Clone(first)
	later[7] = 100 // the last byte of the base offset, which the checksum leaves out
	if err := checkpoint.WriteFile(disk, path, append(append(data, make([]byte, 4096)...), later...)); err != nil {
		t.Fatal(err)
	}
}

func TestTornPageTakesOnlyItsPartitionOffline(t *testing.T) {
	t.Parallel() // it waits for the warning
	const segment = "/data/clicks-0/00000000000000000000.log"
	c := newCluster(t, "controller", "broker", "broker", "broker")
	c.set = []string{c.staticVoters(0), "min.insync.replicas=3", "default.replication.factor=3", "offsets.topic.num.partitions=1"}
	c.format(config.Format{}, 0, 1, 2, 3)
	c.start(0, 1, 2, 3)
	c.awaitMetadata(1, 3, 0)
	cl := persistentClient(t, c.clientAddr(1))
	for topic, durability := range map[string]string{"orders": "strict", "views": "replicated", "clicks": "relaxed"} {
		if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, map[string]*string{"durability": &durability}, topic); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	commitOne(t, cl, "orders")

	var left [4]vfs.FS
	for _, id := range []int{1, 2, 3, 0} { // no broker may know more than the controller
		left[id] = c.disks[id].(*vfs.Mem).CrashClone(vfs.CrashOptions{UnsyncedPercent: 100})
	}
	for id := range left {
		c.stop(id)
		c.disks[id] = left[id]
		if id > 0 {
			tear(t, c.disks[id], segment)
		}
	}
	c.start(0, 1, 2, 3)
	for _, topic := range []string{"orders", "views"} {
		if offset := writeOne(t, cl, topic); offset < 1 {
			t.Errorf("the second record of %s has offset %d", topic, offset)
		}
	}
	commitOne(t, cl, "orders")
	c.nodes[1].logs.find(t, `(their last leader has lost records).*cluster accept-loss.* partitions=1 first=clicks-0`)
	c.awaitPartition(1, "clicks", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
}

func TestLogSaysWhomAPartitionWaitsFor(t *testing.T) {
	for want, p := range map[string]image.Partition{
		"complete replicas on the brokers [1 3] must be compared": {Restarted: []int32{3}, ELR: []int32{1}, LastKnownELR: []int32{1}},
		"only the brokers [2] are known":                          {ELR: []int32{2}, LastKnownELR: []int32{1}},
		"only the brokers [3] are known":                          {ISR: []int32{3}},
		"their last leader, broker 1;":                            {LastKnownELR: []int32{1}},
		"their last leader has lost records":                      {},
	} {
		if got := whyNoLeader(&p); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
