package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// A broker is fenced while a disk hangs. If the disk then fails, one heartbeat says so and asks to be unfenced.
func TestUnfencingElectsNobodyInADirectoryThatHasJustFailed(t *testing.T) {
	w := newWorld(testOptions(9), true)
	dirs := []types.UUID{id("good"), id("bad")}
	w.must(recs{&recordschema.RegisterBrokerRecord{BrokerID: 1, BrokerEpoch: w.next(), LogDirs: dirs}})
	w.must(recs{&recordschema.TopicRecord{Name: "t", TopicID: id("t")}})
	for i, dir := range dirs {
		w.must(recs{&recordschema.PartitionRecord{
			TopicID: id("t"), PartitionID: int32(i), Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, Directories: []types.UUID{dir},
		}})
	}
	w.must(w.gone(1))

	req := kmsg.NewPtrBrokerHeartbeatRequest()
	req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset, req.OfflineLogDirs = 1, w.epoch(1), w.next()-1, raw(dirs[1:])
	w.must(w.core.BrokerHeartbeat(BrokerHeartbeatInput{Req: req, NextOffset: w.next()}).Records)
	if good, bad := w.partitions()[0], w.partitions()[1]; good.Leader != 1 || bad.Leader != recordschema.NoLeader {
		t.Errorf("the leader is %d in the good directory, and %d in the failed one", good.Leader, bad.Leader)
	}
}
