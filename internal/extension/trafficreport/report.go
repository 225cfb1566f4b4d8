package trafficreport

import "github.com/tidemark-io/tidemark/internal/extension/jsonfield"

// Tag is the tagged field of DescribeLogDirs that carries a Report. In the request, it is empty or has the name of a
// topic whose partitions the report should list.
const Tag = 10_210

// The limits of a report.
const (
	MaxTopics     = 20_000
	MaxPartitions = 20_000
	MaxConsumers  = 2000
	// MaxNameBytes is where a client.id or a client.rack is truncated.
	MaxNameBytes = 128

	maxReportBytes = 32 << 20
)

// Report is what one broker has counted since it started.
type Report struct {
	// Generation changes when the broker restarts.
	Generation uint32 `json:"generation"`
	// ClockMs is a monotonic clock with an arbitrary origin.
	ClockMs int64  `json:"clock_ms"`
	Rack    string `json:"rack,omitempty"`
	// FollowerFetching means that the broker redirects consumers to a replica in their rack (KIP-392).
	FollowerFetching bool `json:"follower_fetching,omitempty"`
	// PackPuts and PackGets count the bucket requests of replication.
	PackPuts int64 `json:"pack_puts,omitempty"`
	PackGets int64 `json:"pack_gets,omitempty"`
	// PackFault is set if replication through the bucket has failed lately.
	PackFault bool `json:"pack_fault,omitempty"`
	// Topics omits those without any traffic. If Truncated is set, it omits others too.
	Topics    []Topic `json:"topics,omitempty"`
	Truncated bool    `json:"truncated,omitempty"`
	// Consumers has those that are not known to be in the broker's rack, as far as there is room for them.
	Consumers []Consumer `json:"consumers,omitempty"`
	// Partitions are those of the topic that the request names.
	Partitions []Partition `json:"partitions,omitempty"`
}

// Flow is record bytes by the zone of their receiver. Unknown means that either side has no rack, or that a consumer's
// rack is not that of any broker.
type Flow struct {
	SameZone  int64 `json:"same_zone,omitempty"`
	CrossZone int64 `json:"cross_zone,omitempty"`
	Unknown   int64 `json:"unknown,omitempty"`
}

// Topic is the sum over the broker's replicas of a topic.
type Topic struct {
	Name string `json:"name"`
	// Generation changes when the broker gains or loses a replica of the topic.
	Generation uint32 `json:"generation"`
	// ProducedBytes has no zone, because a Produce request has no rack.
	ProducedBytes int64 `json:"produced,omitempty"`
	// Replicated is what followers received directly, and ViaBucketBytes what they received through the bucket.
	Replicated     Flow  `json:"replicated,omitzero"`
	ViaBucketBytes int64 `json:"via_bucket,omitempty"`
	// UsesBucket is set if the topic has replication.path=bucket.
	UsesBucket bool `json:"uses_bucket,omitempty"`
	// Consumed includes share consumers, whose zone is unknown.
	Consumed Flow `json:"consumed,omitzero"`
}

// ConsumerID identifies the consumers of one topic that share a client.id, a host and a client.rack.
type ConsumerID struct {
	Topic    string `json:"topic"`
	ClientID string `json:"client_id"`
	Host     string `json:"host"`
	Rack     string `json:"rack,omitempty"`
}

// Consumer is what was sent to a ConsumerID. An idle one may be evicted, and returns with another generation.
type Consumer struct {
	ConsumerID
	Generation uint32 `json:"generation"`
	Consumed   Flow   `json:"consumed"`
}

// Partition is what producers have sent to one partition.
type Partition struct {
	Partition     int32 `json:"partition"`
	ProducedBytes int64 `json:"produced"`
	Batches       int64 `json:"batches"`
}

// Encode returns the value of Tag in a response.
func (r *Report) Encode() []byte { return jsonfield.Encode(r) }

// Parse reads the value of Tag in a response.
func Parse(b []byte) (r Report, ok bool) {
	if jsonfield.Decode("it", b, maxReportBytes, &r) != nil {
		return Report{}, false
	}
	if len(r.Topics) > MaxTopics || len(r.Consumers) > MaxConsumers || len(r.Partitions) > MaxPartitions {
		return Report{}, false
	}
	return r, true
}
