package recordschema

import (
	"bytes"
	"errors"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func groupValues() []ConsumerGroupValue {
	s := func(v string) *string { return &v }
	parts := []ConsumerGroupTopicPartitions{{TopicID: types.UUID{1}, Partitions: []int32{0, 2}, AssignmentEpochs: []int32{3, 4}}}
	pairs := []KeyValue{{"k", "v"}}
	return []ConsumerGroupValue{
		&ConsumerGroupMetadataValue{Epoch: 2}, &ConsumerGroupMetadataValue{Epoch: 2, MetadataHash: -5},
		&ConsumerGroupMemberMetadataValue{ClientID: "c", ClientHost: "/h", RebalanceTimeoutMs: 5},
		&ConsumerGroupMemberMetadataValue{
			InstanceID: s("i"), RackID: s("r"), SubscribedTopicNames: []string{"a", "b"}, SubscribedTopicRegex: s(""), ServerAssignor: s("uniform"),
			Classic: &ConsumerGroupClassicMember{SessionTimeoutMs: 9, SupportedProtocols: []ConsumerGroupClassicProtocol{{Name: "range", Metadata: []byte{1}}}},
		},
		&ConsumerGroupTargetMetadataValue{AssignmentEpoch: 2, AssignmentTimestamp: 7},
		&ConsumerGroupTargetMemberValue{TopicPartitions: []ConsumerGroupTopicPartitions{{TopicID: types.UUID{1}, Partitions: []int32{1}}}},
		&ConsumerGroupCurrentMemberValue{MemberEpoch: 3, PreviousMemberEpoch: 2, State: 1, Assigned: parts, PendingRevocation: parts},
		&ConsumerGroupRegularExpressionValue{Topics: []string{"a"}, Version: 4, Timestamp: 5},
		&StreamsGroupMetadataValue{Epoch: 2, ValidatedTopologyEpoch: -1, StoredDescriptionEpoch: -1, FailedDescriptionEpoch: -1},
		&StreamsGroupMetadataValue{Epoch: 2, MetadataHash: 3, AssignmentConfigs: pairs, StoredDescriptionEpoch: -2},
		&StreamsGroupMemberMetadataValue{ProcessID: "p"},
		&StreamsGroupMemberMetadataValue{InstanceID: s("i"), RackID: s("r"), Endpoint: &StreamsEndpoint{"h", 65535}, ClientTags: pairs},
		&StreamsGroupTargetMemberValue{Tasks: StreamsAssignment{1: {{Subtopology: "0", Partitions: []int32{1}}}}},
		&StreamsGroupCurrentMemberValue{State: 2, PendingRevocation: StreamsAssignment{{{"0", []int32{1}, []int32{4}}}}},
		&StreamsGroupTopologyValue{Epoch: 1, Subtopologies: []Subtopology{{
			ID: "0", Sources: []string{"a"}, Changelogs: []StreamsTopic{{"c", 0, 3, pairs}}, Copartitions: []Copartition{{Sources: []int16{0}}},
		}}},
	}
}

// empty returns a new value of the same type as v.
func empty(v ConsumerGroupValue) ConsumerGroupValue {
	return reflect.New(reflect.TypeOf(v).Elem()).Interface().(ConsumerGroupValue)
}

func TestConsumerGroupValues(t *testing.T) {
	for _, v := range groupValues() {
		b := AppendConsumerGroupValue(nil, v)
		got := empty(v)
		if err := ParseConsumerGroupValue(b, got); err != nil {
			t.Fatalf("%T: %v", v, err)
		}
		if d := cmp.Diff(v, got); d != "" {
			t.Errorf("%T:\n%s", v, d)
		}
		for n := range b {
			if err := ParseConsumerGroupValue(b[:n], empty(v)); !errors.Is(err, ErrMalformed) {
				t.Errorf("%T cut to %d of %d bytes: %v", v, n, len(b), err)
			}
		}
		b[1] = 1
		if err := ParseConsumerGroupValue(b, empty(v)); !errors.Is(err, ErrUnsupportedVersion) {
			t.Errorf("%T version 1: %v", v, err)
		}
	}
	uneven := &ConsumerGroupCurrentMemberValue{Assigned: []ConsumerGroupTopicPartitions{{Partitions: []int32{1}, AssignmentEpochs: []int32{1, 2}}}}
	if err := ParseConsumerGroupValue(AppendConsumerGroupValue(nil, uneven), empty(uneven)); !errors.Is(err, ErrMalformed) {
		t.Errorf("more epochs than partitions: %v", err)
	}
}

func TestConsumerGroupKeys(t *testing.T) {
	for _, k := range []ConsumerGroupKey{{3, "g", ""}, {5, "g", "m"}, {16, "", ".*"}} {
		b := k.Append(nil)
		got, err := ParseConsumerGroupKey(b)
		if err != nil || got != k {
			t.Errorf("%+v: %+v, %v", k, got, err)
		}
		for n := range b {
			if _, err := ParseConsumerGroupKey(b[:n]); !errors.Is(err, ErrMalformed) {
				t.Errorf("%+v cut to %d bytes: %v", k, n, err)
			}
		}
	}
}

// FuzzConsumerGroup writes every value that it could read, and reads the same value
// again.
func FuzzConsumerGroup(f *testing.F) {
	for _, v := range groupValues() {
		f.Add(AppendConsumerGroupValue(nil, v))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		for _, v := range groupValues() {
			got := empty(v)
			if ParseConsumerGroupValue(bytes.Clone(b), got) != nil {
				continue
			}
			again := empty(v)
			if err := ParseConsumerGroupValue(AppendConsumerGroupValue(nil, got), again); err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(got, again); d != "" {
				t.Fatal(d)
			}
		}
	})
}

// TestLongStringIsNotCut shows that a string too long for the 16-bit length in a key is
// not truncated. Nobody could read such a key.
func TestLongStringIsNotCut(t *testing.T) {
	fits := ConsumerGroupKey{Type: ConsumerGroupMemberMetadataType, Group: "g", Name: strings.Repeat("m", math.MaxInt16)}
	if got, err := ParseConsumerGroupKey(fits.Append(nil)); err != nil || got != fits {
		t.Fatal(err)
	}
	defer func() {
		if recover() == nil {
			t.Fatal("a longer string was written")
		}
	}()
	fits.Name += "m"
	fits.Append(nil)
}
