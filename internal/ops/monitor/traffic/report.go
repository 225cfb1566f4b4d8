package traffic

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
)

const (
	secondsPerMonth = 30 * 24 * 3600
	bytesPerGB      = 1 << 30 // as AWS and GCP bill it
)

// Prices are in dollars.
type Prices struct {
	// TransferPerGB is what both zones together pay.
	TransferPerGB float64 `json:"transfer_per_gb"`
	PutsPer1000   float64 `json:"per_1000_puts"`
	GetsPer1000   float64 `json:"per_1000_gets"`
}

// ListPrices returns those of AWS in us-east-1.
func ListPrices() Prices {
	return Prices{TransferPerGB: 0.02, PutsPer1000: 0.005, GetsPer1000: 0.0004}
}

// ValidPrice reports whether a number can be a price. The limit keeps every cost finite.
func ValidPrice(dollars float64) bool { return dollars >= 0 && dollars <= 1e6 }

func (p Prices) transfer(bytesPerSecond float64) float64 {
	return bytesPerSecond * secondsPerMonth / bytesPerGB * p.TransferPerGB
}

// Cost is in dollars per 30 days. Min is for the bytes that are known to cross zones, and Max adds all whose zone is
// unknown. Max is nil if some traffic was not measured.
type Cost struct {
	Min float64  `json:"min"`
	Max *float64 `json:"max"`
}

// Line is the traffic of one topic, or of all.
type Line struct {
	Topic string `json:"topic,omitempty"`
	Flows
	Cost Cost `json:"monthly_cost"`
}

// Cause is why a consumer is not known to fetch from its own zone.
type Cause string

// The causes.
const (
	NoClientRack        Cause = "no_client_rack"
	UnknownRack         Cause = "unknown_rack"
	FollowerFetchingOff Cause = "follower_fetching_off"
	NoReplicaInRack     Cause = "no_replica_in_rack"
)

// Consumer is not known to fetch from its own zone.
type Consumer struct {
	trafficreport.ConsumerID
	Cause Cause `json:"cause"`
	Flow  Flow  `json:"bytes_per_second"`
	Cost  Cost  `json:"monthly_cost"`
}

// Report is the traffic of a cluster with its cost. Its lists are never nil, and have the most expensive first.
type Report struct {
	Prices Prices `json:"prices"`
	// Partial means that some traffic was not measured, so that every figure is only a lower bound.
	Partial   bool       `json:"partial"`
	Total     Line       `json:"total"`
	Topics    []Line     `json:"topics"`
	Consumers []Consumer `json:"remote_consumers"`
	// UnnamedBytesPerSecond may cross zones to consumers that the brokers do not name.
	UnnamedBytesPerSecond float64  `json:"unnamed_consumer_bytes_per_second"`
	BrokersWithoutRack    []int32  `json:"brokers_without_rack"`
	Bucket                Requests `json:"bucket_requests"`
	// PackFault is set if replication through the bucket has failed lately on a broker.
	PackFault bool `json:"bucket_failed"`
	// Payoff is nil if the bucket would save nothing, or if the report is partial.
	Payoff *Payoff `json:"bucket_payoff"`
}

// Price sums the rates of the brokers, and adds what they cost.
func Price(rates coverage.Reading[[]Broker], prices Prices) Report {
	brokers, gaps := coverage.Seen(rates)
	r := Report{Prices: prices, Partial: len(gaps) > 0, Topics: []Line{}, Consumers: []Consumer{}, BrokersWithoutRack: []int32{}}
	r.addTopics(brokers)
	r.addConsumers(brokers)
	r.addRequests(brokers)
	r.addPayoff(brokers)
	return r
}

func (r *Report) costOf(f Flow) Cost {
	c := Cost{Min: r.Prices.transfer(f.CrossZone)}
	if !r.Partial {
		c.Max = new(r.Prices.transfer(f.mayCross()))
	}
	return c
}

func (r *Report) addTopics(brokers []Broker) {
	sums := map[string]Flows{}
	for _, b := range brokers {
		for topic, flows := range b.Topics {
			sums[topic] = sums[topic].plus(flows)
		}
	}
	for topic, flows := range sums {
		if flows != (Flows{UsesBucket: flows.UsesBucket}) {
			r.Topics = append(r.Topics, Line{topic, flows, r.costOf(flows.all())})
		}
	}
	slices.SortFunc(r.Topics, func(a, b Line) int {
		return cmp.Or(cmp.Compare(b.all().mayCross(), a.all().mayCross()), cmp.Compare(a.Topic, b.Topic))
	})
	for _, line := range r.Topics {
		r.Total.Flows = r.Total.plus(line.Flows)
	}
	r.Total.Cost = r.costOf(r.Total.all())
}

func (r *Report) addConsumers(brokers []Broker) {
	named := map[trafficreport.ConsumerID]Consumer{}
	for _, b := range brokers {
		if b.Rack == "" { // that says nothing about its consumers
			r.BrokersWithoutRack = append(r.BrokersWithoutRack, b.ID)
			continue
		}
		for _, flows := range b.Topics {
			r.UnnamedBytesPerSecond += flows.Consumers.mayCross()
		}
		for id, flow := range b.Consumers {
			if flow.mayCross() > 0 {
				named[id] = Consumer{ConsumerID: id, Cause: b.causeOf(id, flow), Flow: named[id].Flow.plus(flow)}
				r.UnnamedBytesPerSecond -= flow.mayCross()
			}
		}
	}
	r.UnnamedBytesPerSecond = max(0, r.UnnamedBytesPerSecond)
	for _, c := range named {
		c.Cost = r.costOf(c.Flow)
		r.Consumers = append(r.Consumers, c)
	}
	slices.SortFunc(r.Consumers, func(a, b Consumer) int {
		return cmp.Or(cmp.Compare(b.Flow.mayCross(), a.Flow.mayCross()),
			cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Rack, b.Rack))
	})
}

func (b Broker) causeOf(id trafficreport.ConsumerID, flow Flow) Cause {
	switch {
	case id.Rack == "":
		return NoClientRack
	case flow.CrossZone == 0:
		return UnknownRack
	case !b.FollowerFetching:
		return FollowerFetchingOff
	}
	return NoReplicaInRack
}
