package floor

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

const (
	nodeID        = 1
	maxPartitions = 10_000
)

// apiVersions ends with the last versions that name topics.
var apiVersions = []kmsg.ApiVersionsResponseApiKey{
	{ApiKey: kmsg.Produce.Int16(), MaxVersion: 9},
	{ApiKey: kmsg.ListOffsets.Int16(), MaxVersion: 4},
	{ApiKey: kmsg.Metadata.Int16(), MaxVersion: 9},
	{ApiKey: kmsg.ApiVersions.Int16(), MaxVersion: 4},
	{ApiKey: kmsg.CreateTopics.Int16(), MaxVersion: 5},
	{ApiKey: kmsg.DeleteTopics.Int16(), MaxVersion: 5},
	{ApiKey: kmsg.InitProducerID.Int16(), MaxVersion: 4},
}

// topics is all the state of a floor: the log end offsets. Followers have none, and their responses are not read.
type topics struct {
	mu   sync.Mutex
	ends map[string][]int64
}

// answer returns the response to a frame, with its size prefix.
func (t *topics) answer(frame []byte, self net.Addr) (response []byte, isProduce bool, err error) {
	req, correlationID, err := decode(frame)
	if err != nil {
		return nil, false, err
	}
	resp := req.ResponseKind()
	if err := t.handle(req, resp, self); err != nil {
		return nil, false, err
	}
	response = kbin.AppendInt32(make([]byte, 4, 128), correlationID)
	if resp.IsFlexible() && resp.Key() != kmsg.ApiVersions.Int16() {
		response = append(response, 0) // no tagged fields
	}
	response = resp.AppendTo(response)
	binary.BigEndian.PutUint32(response, uint32(len(response)-4))
	return response, req.Key() == kmsg.Produce.Int16(), nil
}

func decode(frame []byte) (req kmsg.Request, correlationID int32, err error) {
	r := kbin.Reader{Src: frame}
	r.Int32() // the size
	key, version := r.Int16(), r.Int16()
	correlationID = r.Int32()
	r.NullableString() // the client id
	if req = kmsg.RequestForKey(key); req == nil {
		return nil, 0, fmt.Errorf("unknown API key %d", key)
	}
	req.SetVersion(version)
	if req.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	return req, correlationID, errors.Join(r.Complete(), req.ReadFrom(r.Src))
}

func (t *topics) handle(req kmsg.Request, resp kmsg.Response, self net.Addr) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch req := req.(type) {
	case *kmsg.ProduceRequest:
		t.produce(req, resp.(*kmsg.ProduceResponse))
	case *kmsg.ApiVersionsRequest:
		resp.(*kmsg.ApiVersionsResponse).ApiKeys = apiVersions
	case *kmsg.InitProducerIDRequest:
		resp.(*kmsg.InitProducerIDResponse).ProducerID = 0
	case *kmsg.MetadataRequest:
		return t.metadata(req, resp.(*kmsg.MetadataResponse), self)
	case *kmsg.ListOffsetsRequest:
		t.listOffsets(req, resp.(*kmsg.ListOffsetsResponse))
	case *kmsg.CreateTopicsRequest:
		t.create(req)
	case *kmsg.DeleteTopicsRequest:
		for _, name := range req.TopicNames {
			delete(t.ends, name)
		}
	default:
		return fmt.Errorf("a floor does not serve %s", kmsg.NameForKey(req.Key()))
	}
	return nil
}

func (t *topics) create(req *kmsg.CreateTopicsRequest) {
	if t.ends == nil {
		t.ends = map[string][]int64{}
	}
	for _, topic := range req.Topics {
		t.ends[topic.Topic] = make([]int64, min(max(topic.NumPartitions, 1), maxPartitions))
	}
}

// end returns the log end offset of a partition, or an error code.
func (t *topics) end(topic string, partition int32) (*int64, int16) {
	if ends := t.ends[topic]; partition >= 0 && int(partition) < len(ends) {
		return &ends[partition], 0
	}
	return new(int64), int16(kerrors.UnknownTopicOrPartition)
}

func (t *topics) produce(req *kmsg.ProduceRequest, resp *kmsg.ProduceResponse) {
	for _, topic := range req.Topics {
		results := kmsg.ProduceResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			end, code := t.end(topic.Topic, p.Partition)
			result := kmsg.NewProduceResponseTopicPartition()
			result.Partition, result.BaseOffset, result.ErrorCode = p.Partition, *end, code
			if len(p.Records) >= record.HeaderSize {
				*end += int64(record.Batch(p.Records).Count())
			}
			results.Partitions = append(results.Partitions, result)
		}
		resp.Topics = append(resp.Topics, results)
	}
}

func (t *topics) listOffsets(req *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
	for _, topic := range req.Topics {
		results := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			end, code := t.end(topic.Topic, p.Partition)
			results.Partitions = append(results.Partitions, kmsg.ListOffsetsResponseTopicPartition{Partition: p.Partition, Offset: *end, ErrorCode: code})
		}
		resp.Topics = append(resp.Topics, results)
	}
}

func (t *topics) metadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse, self net.Addr) error {
	addr, err := netip.ParseAddrPort(self.String())
	if err != nil {
		return err
	}
	resp.ControllerID = nodeID
	resp.Brokers = []kmsg.MetadataResponseBroker{{NodeID: nodeID, Host: addr.Addr().String(), Port: int32(addr.Port())}}
	for _, topic := range req.Topics {
		if topic.Topic == nil {
			continue
		}
		described := kmsg.MetadataResponseTopic{Topic: topic.Topic}
		_, described.ErrorCode = t.end(*topic.Topic, 0)
		for p := range t.ends[*topic.Topic] {
			described.Partitions = append(described.Partitions, kmsg.MetadataResponseTopicPartition{
				Partition: int32(p), Leader: nodeID, Replicas: []int32{nodeID}, ISR: []int32{nodeID},
			})
		}
		resp.Topics = append(resp.Topics, described)
	}
	return nil
}
