package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAskingTheSameThingTooOftenEndsTheConnection(t *testing.T) {
	requests := func(times int) []kmsg.Request {
		same := make([]int32, times)
		var groups []kmsg.OffsetFetchRequestGroup
		for i := range 20 { // any number of groups may ask for one partition
			groups = append(groups, kmsg.OffsetFetchRequestGroup{Group: fmt.Sprint(i), Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: same}}})
		}
		var spellings []kmsg.DescribeConfigsRequestResource
		for i := range times {
			spellings = append(spellings, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: strings.Repeat("0", i) + "1"})
		}
		return []kmsg.Request{
			&kmsg.DescribeConfigsRequest{Version: 1, Resources: spellings},
			&kmsg.OffsetDeleteRequest{Topics: []kmsg.OffsetDeleteRequestTopic{{Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, times)}}},
			&kmsg.DescribeGroupsRequest{Groups: make([]string, times)},
			&kmsg.ConsumerGroupDescribeRequest{Groups: make([]string, times)},
			&kmsg.DescribeConfigsRequest{Version: 1, Resources: make([]kmsg.DescribeConfigsRequestResource, times)},
			&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Partitions: same}}},
			&kmsg.OffsetFetchRequest{Version: 7, Topics: []kmsg.OffsetFetchRequestTopic{{Partitions: same}}},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: make([]kmsg.OffsetFetchRequestGroup, times)},
			&kmsg.OffsetFetchRequest{Version: 8, Groups: groups},
		}
	}
	wantLimit(t, requests(8), requests(9))
}

func TestNamingTooManyResourcesEndsTheConnection(t *testing.T) {
	requests := func(count int) []kmsg.Request {
		var topics []kmsg.DescribeConfigsRequestResource
		for i := range count {
			topics = append(topics, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: fmt.Sprint(i)})
		}
		return []kmsg.Request{
			&kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{{Partitions: make([]kmsg.ProduceRequestTopicPartition, count)}}},
			&kmsg.DescribeConfigsRequest{Version: 1, Resources: topics},
			&kmsg.AlterConfigsRequest{Resources: make([]kmsg.AlterConfigsRequestResource, count)},
			&kmsg.IncrementalAlterConfigsRequest{Resources: make([]kmsg.IncrementalAlterConfigsRequestResource, count)},
			&kmsg.CreatePartitionsRequest{Topics: make([]kmsg.CreatePartitionsRequestTopic, count)},
			&kmsg.AlterClientQuotasRequest{Entries: make([]kmsg.AlterClientQuotasRequestEntry, count)},
		}
	}
	wantLimit(t, requests(9000), requests(11_000))
}

func TestTooManyKeysEndTheConnection(t *testing.T) {
	requests := func(count int) []kmsg.Request {
		return []kmsg.Request{
			&kmsg.CreateTopicsRequest{Version: 5, Topics: []kmsg.CreateTopicsRequestTopic{{Configs: make([]kmsg.CreateTopicsRequestTopicConfig, count)}}},
			&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{Configs: make([]kmsg.IncrementalAlterConfigsRequestResourceConfig, count)}}},
			&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{Entity: make([]kmsg.AlterClientQuotasRequestEntryEntity, count)}}},
			&kmsg.UpdateFeaturesRequest{FeatureUpdates: make([]kmsg.UpdateFeaturesRequestFeatureUpdate, count)},
		}
	}
	wantLimit(t, requests(1000), requests(1001))
}

// wantLimit checks that each request within a limit is answered, and that its twin beyond the
// limit ends the connection.
func wantLimit(t *testing.T, within, beyond []kmsg.Request) {
	t.Helper()
	n := startNodeOn(t, vfs.NewMem(), "/d")
	defer n.end(t)
	for i, req := range within {
		conn := testkit.Dial(t, n.out.find(t, `clients +(\S+)`))
		testkit.Do(conn, req, req.ResponseKind())
		conn.Send(beyond[i])
		conn.WantClosed(time.Minute)
	}
}
