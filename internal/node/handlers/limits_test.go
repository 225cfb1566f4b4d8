package handlers

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestLongListsAreRefused(t *testing.T) {
	image := testBroker(t).d.Image
	for _, tc := range []struct {
		most int
		with func(n int) any
	}{
		{3 + maxUnknownPartitions, func(n int) any { return &kmsg.CreateTopicsRequest{Topics: make([]kmsg.CreateTopicsRequestTopic, n)} }},
		{3 + maxUnknownPartitions, func(n int) any { return &kmsg.DeleteTopicsRequest{Topics: make([]kmsg.DeleteTopicsRequestTopic, n)} }},
		{3 + maxUnknownPartitions, func(n int) any { return &kmsg.DeleteTopicsRequest{TopicNames: make([]string, n)} }},
		{3 + maxUnknownPartitions, func(n int) any {
			return &kmsg.ShareFetchRequest{ForgottenTopicsData: []kmsg.ShareFetchRequestForgottenTopicsData{{Partitions: make([]int32, n)}}}
		}},
		{maxRepeats, func(n int) any { return &kmsg.ShareGroupDescribeRequest{GroupIDs: make([]string, n)} }},
		{maxRepeats, func(n int) any {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: make([]kmsg.DescribeShareGroupOffsetsRequestGroup, n)}
		}},
		{maxKeys, func(n int) any { return &kmsg.ListGroupsRequest{StatesFilter: make([]string, n)} }},
		{maxKeys, func(n int) any { return &kmsg.ListGroupsRequest{TypesFilter: make([]string, n)} }},
	} {
		if err := checkLimits(tc.with(tc.most), image); err != nil {
			t.Errorf("%T with %d: %v", tc.with(0), tc.most, err)
		}
		if checkLimits(tc.with(tc.most+1), image) == nil {
			t.Errorf("%T with %d is accepted", tc.with(0), tc.most+1)
		}
	}
}
