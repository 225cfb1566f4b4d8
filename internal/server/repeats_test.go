package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/vfs"
)

func TestAskingTheSameThingTooOftenEndsTheConnection(t *testing.T) {
	requests := func(times int) []kmsg.Request {
		same := make([]int32, times)
		var groups []kmsg.OffsetFetchRequestGroup
		for i := range 20 { // any number of groups may ask for one partition
			groups = append(groups, kmsg.OffsetFetchRequestGroup{Group: fmt.Sprint(i), Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: same}}})
		}
		return []kmsg.Request{
			&kmsg.DescribeGroupsRequest{Groups: make([]string, times)},
			&kmsg.ConsumerGroupDescribeRequest{Groups: make([]string, times)},
			&kmsg.DescribeConfigsRequest{Version: 1, Resources: make([]kmsg.DescribeConfigsRequestResource, times)},
			&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Partitions: same}}},
			&kmsg.OffsetFetchRequest{Version: 7, Topics: []kmsg.OffsetFetchRequestTopic{{Partitions: same}}},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: make([]kmsg.OffsetFetchRequestGroup, times)},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: groups},
		}
	}
	n := startNodeOn(t, vfs.NewMem(), "/d")
	defer n.end(t)
	tooOften := requests(9)
	for i, req := range requests(8) {
		conn := testkit.Dial(t, n.out.find(t, `clients +(\S+)`))
		testkit.Do(conn, req, req.ResponseKind())
		conn.Send(tooOften[i])
		conn.WantClosed(time.Minute)
	}
}
