package traffic

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/trafficreport"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
)

// Flow is record bytes per second, by whether they are known to cross zones.
type Flow struct {
	CrossZone float64 `json:"cross_zone,omitempty"`
	SameZone  float64 `json:"same_zone,omitempty"`
	Unknown   float64 `json:"unknown,omitempty"`
}

func (f Flow) plus(o Flow) Flow {
	return Flow{f.CrossZone + o.CrossZone, f.SameZone + o.SameZone, f.Unknown + o.Unknown}
}

// mayCross is the most that can have crossed zones.
func (f Flow) mayCross() float64 { return f.CrossZone + f.Unknown }

// Flows is the traffic of a topic, or of several.
type Flows struct {
	Replication Flow `json:"replication_bytes_per_second"`
	Producers   Flow `json:"producer_bytes_per_second"`
	Consumers   Flow `json:"consumer_bytes_per_second"`
	// ViaBucket is what followers receive through the bucket. It is not part of Replication.
	ViaBucket float64 `json:"bucket_bytes_per_second"`
	// UsesBucket is set if a topic has replication.path=bucket.
	UsesBucket bool `json:"uses_bucket,omitempty"`
}

func (f Flows) plus(o Flows) Flows {
	return Flows{
		f.Replication.plus(o.Replication), f.Producers.plus(o.Producers), f.Consumers.plus(o.Consumers),
		f.ViaBucket + o.ViaBucket, f.UsesBucket || o.UsesBucket,
	}
}

func (f Flows) all() Flow { return f.Replication.plus(f.Producers).plus(f.Consumers) }

// Broker has the rates of one broker.
type Broker struct {
	ID               int32
	Rack             string
	FollowerFetching bool
	Topics           map[string]Flows
	Consumers        map[trafficreport.ConsumerID]Flow
	// Partitions are those of Meter.Topic.
	Partitions map[int32]Writes
	// Written is all that they have got since the broker started. It is no rate.
	Written   Writes
	PackFault bool
	// PackPuts and PackGets are requests per second.
	PackPuts, PackGets float64
}

// Between returns the rates between two readings. What cannot be compared is a gap, and is left out.
func Between(first, second coverage.Reading[[]cluster.TrafficCounters]) coverage.Reading[[]Broker] {
	before, gaps := coverage.Seen(first)
	after, laterGaps := coverage.Seen(second)
	lack := func(g coverage.Gap) {
		if !slices.ContainsFunc(gaps, func(known coverage.Gap) bool { return known.What == g.What }) {
			gaps = append(gaps, g)
		}
	}
	for _, g := range laterGaps {
		lack(g)
	}
	unmatched := map[int32]*cluster.TrafficCounters{}
	for i := range before {
		unmatched[before[i].Broker] = &before[i]
	}
	var brokers []Broker
	for i := range after {
		now := &after[i]
		was := unmatched[now.Broker]
		delete(unmatched, now.Broker)
		switch {
		case was == nil || was.Generation != now.Generation || was.ClockMs >= now.ClockMs:
			lack(coverage.Gap{Cause: coverage.NotRead, What: cluster.TrafficOf(now.Broker), Why: "it started during the sample"})
		default:
			b, incomparable := ratesOf(was, now)
			brokers, gaps = append(brokers, b), append(gaps, incomparable...)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unmatched)) {
		lack(coverage.Gap{Cause: coverage.NotRead, What: cluster.TrafficOf(id), Why: "it stopped during the sample"})
	}
	return coverage.Of(brokers, gaps...)
}

// interval is the time between two reports of a broker, in seconds.
type interval float64

func (s interval) rate(was, now int64) float64 { return max(0, float64(now)-float64(was)) / float64(s) }

func (s interval) flow(was, now trafficreport.Flow) Flow {
	return Flow{s.rate(was.CrossZone, now.CrossZone), s.rate(was.SameZone, now.SameZone), s.rate(was.Unknown, now.Unknown)}
}

func ratesOf(was, now *cluster.TrafficCounters) (Broker, coverage.Gaps) {
	s := interval(float64(now.ClockMs)-float64(was.ClockMs)) / 1000
	b := Broker{ID: now.Broker, Rack: now.Rack, FollowerFetching: now.FollowerFetching, Consumers: s.consumers(was.Consumers, now.Consumers)}
	b.Partitions = s.partitions(was.Partitions, now.Partitions)
	b.PackPuts, b.PackGets = s.rate(was.PackPuts, now.PackPuts), s.rate(was.PackGets, now.PackGets)
	b.PackFault = now.PackFault
	for _, p := range now.Partitions {
		b.Written = b.Written.plus(Writes{float64(p.ProducedBytes), float64(p.Batches)})
	}
	var moved []string
	b.Topics, moved = s.topics(&was.Report, &now.Report)
	var gaps coverage.Gaps
	if was.Truncated || now.Truncated {
		gaps = append(gaps, coverage.Gap{
			Cause: coverage.NotRead, What: cluster.TrafficOf(b.ID), Why: fmt.Sprintf("it reports only %d topics", trafficreport.MaxTopics),
		})
	}
	for _, topic := range moved {
		gaps = append(gaps, coverage.Gap{
			Cause: coverage.NotRead, What: fmt.Sprintf("the traffic of %s on broker %d", topic, b.ID),
			Why: "replicas were added or removed during the sample",
		})
	}
	return b, gaps
}

// topics returns the rates of the topics, and the names of those whose counters were replaced.
func (s interval) topics(was, now *trafficreport.Report) (rates map[string]Flows, moved []string) {
	rates = map[string]Flows{}
	unmatched := map[string]trafficreport.Topic{}
	for _, t := range was.Topics {
		unmatched[t.Name] = t
	}
	for _, t := range now.Topics {
		old, listed := unmatched[t.Name] // a topic that was not listed had no traffic, unless the list was truncated
		if listed && old.Generation != t.Generation || !listed && was.Truncated {
			continue
		}
		delete(unmatched, t.Name)
		rates[t.Name] = Flows{
			Replication: s.flow(old.Replicated, t.Replicated),
			Producers:   Flow{Unknown: s.rate(old.ProducedBytes, t.ProducedBytes)},
			Consumers:   s.flow(old.Consumed, t.Consumed),
			ViaBucket:   s.rate(old.ViaBucketBytes, t.ViaBucketBytes),
			UsesBucket:  t.UsesBucket,
		}
	}
	if now.Truncated {
		return rates, nil
	}
	return rates, slices.Sorted(maps.Keys(unmatched))
}

func (s interval) consumers(was, now []trafficreport.Consumer) map[trafficreport.ConsumerID]Flow {
	before := map[trafficreport.ConsumerID]trafficreport.Consumer{}
	for _, c := range was {
		before[c.ConsumerID] = c
	}
	rates := map[trafficreport.ConsumerID]Flow{}
	for _, c := range now {
		old := before[c.ConsumerID]
		if old.Generation != c.Generation { // it was added during the sample
			old = trafficreport.Consumer{}
		}
		rates[c.ConsumerID] = s.flow(old.Consumed, c.Consumed)
	}
	return rates
}

func (s interval) partitions(was, now []trafficreport.Partition) map[int32]Writes {
	before := map[int32]trafficreport.Partition{}
	for _, p := range was {
		before[p.Partition] = p
	}
	rates := map[int32]Writes{}
	for _, p := range now {
		old := before[p.Partition]
		rates[p.Partition] = Writes{s.rate(old.ProducedBytes, p.ProducedBytes), s.rate(old.Batches, p.Batches)}
	}
	return rates
}
