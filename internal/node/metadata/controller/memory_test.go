package controller

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestPartitionsAreRefusedForTheNodeThatLacksMemory(t *testing.T) {
	opts := testOptions(9)
	opts.PartitionBytes = func() int64 { return 200 << 10 }
	r := newRoom(2, opts)
	r.pass(5000, allBut())
	beat := kmsg.NewPtrBrokerHeartbeatRequest()
	beat.BrokerID, beat.BrokerEpoch, beat.CurrentMetadataOffset = 2, r.epoch(2), r.next()-1
	PartitionBytesTag.Set(&beat.UnknownTags, 100<<10)
	r.must(r.core.BrokerHeartbeat(BrokerHeartbeatInput{NowMs: r.nowMs, Req: beat, NextOffset: r.next(), CommittedOffset: r.committed()}).Records)

	expect := func(what string, got int16, want kerrors.Code) {
		t.Helper()
		if kerrors.Code(got) != want {
			t.Errorf("%s: %v, want %v", what, kerrors.Code(got), want)
		}
	}
	create := func(partitions int32, names ...string) []kmsg.CreateTopicsResponseTopic {
		req := kmsg.NewPtrCreateTopicsRequest()
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: 2})
		}
		result := r.core.CreateTopics(CreateTopicsInput{Req: req, NewID: r.newID})
		r.must(result.Records)
		return result.Response.Topics
	}
	grow := func(count int32) int16 {
		req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: count}}}
		return r.core.CreatePartitions(CreatePartitionsInput{Req: req}).Response.Topics[0].ErrorCode
	}
	both := create(8, "a", "b")
	expect("the first topic", both[0].ErrorCode, kerrors.None)
	expect("the second topic of the request", both[1].ErrorCode, kerrors.PolicyViolation)
	expect("a few more partitions", grow(10), kerrors.None)
	expect("many more partitions", grow(16), kerrors.PolicyViolation)
	expect("an internal topic", create(50, types.ConsumerOffsetsTopic)[0].ErrorCode, kerrors.None)

	r.pass(5000, allBut()) // the broker has no limit any more
	expect("a topic whose metadata fits the controller", create(100, "c")[0].ErrorCode, kerrors.None)
	expect("one that does not", create(100, "d")[0].ErrorCode, kerrors.PolicyViolation)
}
