package apis

// Listener is the kind of listener that a request came in on.
type Listener int8

// The two kinds: clients and other brokers speak to Broker listeners, brokers
// and voters speak to Controller listeners.
const (
	Broker Listener = iota
	Controller
)

// String returns "broker" or "controller".
func (l Listener) String() string {
	if l == Controller {
		return "controller"
	}
	return "broker"
}

// NeverFlexible is FirstFlexible of an API without flexible versions.
const NeverFlexible int16 = 1<<15 - 1

// API is one row of the table.
type API struct {
	Key  int16
	Name string // as the protocol guide spells it, for example OffsetForLeaderEpoch
	// Min and Max are the versions that Apache Kafka 4.4 serves. Tidemark serves the same
	// ones.
	Min, Max int16
	// FirstFlexible is the first version with compact types and tagged fields. From it
	// on, the request header has version 2 and the response header version 1.
	FirstFlexible int16
	// Broker and Controller are the listeners on which Apache Kafka serves the API.
	Broker, Controller bool
	// AdvertisedMin is the lowest version in a broker's ApiVersions response. It equals
	// Min, except for Produce, where it is 0 (KAFKA-18659).
	AdvertisedMin int16
}

// Supports reports whether version is in the served range.
func (a API) Supports(version int16) bool { return version >= a.Min && version <= a.Max }

// Flexible reports whether version has compact types and tagged fields.
func (a API) Flexible(version int16) bool { return version >= a.FirstFlexible }

// ByKey returns the API with a key. It returns false for keys that Kafka 4.4 does not
// have, including the removed ones (4 to 7).
func ByKey(key int16) (API, bool) {
	if key < 0 || int(key) >= len(index) || index[key] < 0 {
		return API{}, false
	}
	return table[index[key]], true
}

// All returns all APIs, ordered by key.
func All() []API { return append([]API(nil), table...) }

// index maps a key to its row in table, or -1.
var index = buildIndex()

func buildIndex() []int {
	idx := make([]int, table[len(table)-1].Key+1)
	for i := range idx {
		idx[i] = -1
	}
	for i, a := range table {
		idx[a.Key] = i
	}
	return idx
}
