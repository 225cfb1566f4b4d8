package controller

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestErrorsOfManyPartitionsStaySmall(t *testing.T) {
	const partitions = 5 * maxPartitionsPerRequest
	core, name := newWorld(testOptions(1), true).core, strings.Repeat("x", 1000)
	move := reassignRequest(name, 0, nil)
	move.Topics[0].Partitions = make([]kmsg.AlterPartitionAssignmentsRequestTopicPartition, partitions)
	elect := &kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: make([]int32, partitions)}}}
	for _, resp := range []kmsg.Response{core.AlterPartitionReassignments(move).Response, core.ElectLeaders(elect).Response} {
		if size := len(resp.AppendTo(nil)); size > 4<<20 {
			t.Errorf("%T has %d bytes", resp, size)
		}
	}
}
