package handlers

import (
	"hash/maphash"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// maxRepeats limits how often a request may ask about the same thing. Each mention gets a full
// answer, so a request of a few megabytes could otherwise ask for gigabytes.
const maxRepeats = 8

// mostRepeats returns how often a request names the thing that it names most. It looks only at
// the APIs whose answer or record for one name can be large.
func mostRepeats(req any) int {
	var m mentions
	switch req := req.(type) {
	case *kmsg.DescribeGroupsRequest:
		m.addNames(req.Groups...)
	case *kmsg.ConsumerGroupDescribeRequest:
		m.addNames(req.Groups...)
	case *kmsg.StreamsGroupDescribeRequest:
		m.addNames(req.Groups...)
	case *kmsg.ShareGroupDescribeRequest:
		m.addNames(req.GroupIDs...)
	case *kmsg.DescribeShareGroupOffsetsRequest:
		for _, g := range req.Groups {
			m.addNames(g.GroupID)
		}
	case *kmsg.DescribeConfigsRequest:
		for _, r := range req.Resources {
			name := r.ResourceName
			if r.ResourceType == kmsg.ConfigResourceTypeBroker {
				name = strings.TrimLeft(name, "+-0") // "1", "01" and "+1" are the same broker
			}
			m.add(0, name, int32(r.ResourceType))
		}
	case *kmsg.DescribeProducersRequest:
		for _, t := range req.Topics {
			m.add(0, t.Topic, t.Partitions...)
		}
	case *kmsg.OffsetDeleteRequest:
		for _, t := range req.Topics {
			var partitions []int32
			for _, p := range t.Partitions {
				partitions = append(partitions, p.Partition)
			}
			m.add(0, t.Topic, partitions...)
		}
	case *kmsg.OffsetFetchRequest:
		for _, t := range req.Topics {
			m.add(0, t.Topic, t.Partitions...)
		}
		for i, g := range req.Groups {
			m.addNames(g.Group)
			for _, t := range g.Topics {
				if t.Topic == "" && t.TopicID == [16]byte{} {
					continue // a client may send this for each topic whose id it does not know
				}
				m.add(int32(i+1), t.Topic+string(t.TopicID[:]), t.Partitions...)
			}
		}
	}
	return m.most
}

type mentions struct {
	counts map[mention]int
	most   int
}

// mention has a hash for the name, so that a long name is read once and not for each part.
type mention struct {
	name        uint64
	scope, part int32
}

var nameSeed = maphash.MakeSeed()

func (m *mentions) addNames(names ...string) {
	for _, name := range names {
		m.add(0, name, 0)
	}
}

func (m *mentions) add(scope int32, name string, parts ...int32) {
	if m.counts == nil {
		m.counts = map[mention]int{}
	}
	hash := maphash.String(nameSeed, name)
	for _, part := range parts {
		key := mention{hash, scope, part}
		m.counts[key]++
		m.most = max(m.most, m.counts[key])
	}
}
