package traffic

import (
	"math"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// What a broker does for topics with replication.path=bucket, for estimates. It uploads one pack for all of them at a
// deadline or when the pack is full, and sends a small one directly.
const (
	packsPerSecond = 4
	maxPackBytes   = 4 << 20
	minPackBytes   = 128 << 10
)

// minPayoffDollars keeps a topic from being suggested for a saving that is not worth its latency.
const minPayoffDollars = 10

// Requests are those that replication sends to the bucket. A pack has records of many topics, so their cost is part of
// the total only.
type Requests struct {
	PutsPerSecond float64 `json:"puts_per_second"`
	GetsPerSecond float64 `json:"gets_per_second"`
	Cost          Cost    `json:"monthly_cost"`
}

// Payoff has the topics that would together cost less if they replicated through the bucket.
type Payoff struct {
	Topics []string `json:"topics"`
	// Saving is an estimate, in dollars per 30 days.
	Saving float64 `json:"monthly_saving"`
}

func (p Prices) requests(putsPerSecond, getsPerSecond float64) float64 {
	return (putsPerSecond*p.PutsPer1000 + getsPerSecond*p.GetsPer1000) * secondsPerMonth / 1000
}

func (r *Report) addRequests(brokers []Broker) {
	for _, b := range brokers {
		r.Bucket.PutsPerSecond += b.PackPuts
		r.Bucket.GetsPerSecond += b.PackGets
		r.PackFault = r.PackFault || b.PackFault
	}
	dollars := r.Prices.requests(r.Bucket.PutsPerSecond, r.Bucket.GetsPerSecond)
	r.Bucket.Cost.Min = dollars
	r.Total.Cost.Min += dollars
	if !r.Partial {
		r.Bucket.Cost.Max = &dollars
		*r.Total.Cost.Max += dollars
	}
}

// bucketTopics returns the topics with replication.path=bucket that do and do not mostly replicate through it.
func (r Report) bucketTopics() (packed, direct []string) {
	for _, l := range r.Topics {
		switch {
		case l.UsesBucket && l.Replication.mayCross() > l.ViaBucket:
			direct = append(direct, l.Topic)
		case l.ViaBucket > 0:
			packed = append(packed, l.Topic)
		}
	}
	return packed, direct
}

// addPayoff judges the topics together, because they would share their packs.
func (r *Report) addPayoff(brokers []Broker) {
	if r.Partial {
		return
	}
	var p Payoff
	switched := map[string]bool{}
	for _, l := range r.Topics {
		isDirect := !l.UsesBucket && l.Producers.Unknown > 0 && !types.IsInternalTopic(l.Topic)
		if isDirect && r.Prices.transfer(l.Replication.CrossZone) >= minPayoffDollars {
			p.Topics, switched[l.Topic] = append(p.Topics, l.Topic), true
		}
	}
	for _, b := range brokers {
		remote := 0.0
		for _, other := range brokers {
			if other.Rack != b.Rack {
				remote++
			}
		}
		p.Saving += r.Prices.saving(b, switched, remote)
	}
	if p.Saving >= minPayoffDollars {
		r.Payoff = &p
	}
}

// saving estimates it for one leader. It assumes that each of the brokers in other racks reads every pack.
func (p Prices) saving(b Broker, switched map[string]bool, remoteBrokers float64) float64 {
	var packedNow, added, crossing float64
	for topic, f := range b.Topics {
		switch produced := f.Producers.Unknown; {
		case switched[topic]:
			added += produced
			crossing += math.Min(f.Replication.CrossZone, produced*remoteBrokers) // a follower still catches up directly
		case f.UsesBucket:
			packedNow += produced
		}
	}
	packs := func(bytesPerSecond float64) float64 {
		if bytesPerSecond < packsPerSecond*minPackBytes {
			return 0
		}
		return max(packsPerSecond, bytesPerSecond/maxPackBytes)
	}
	if packs(packedNow+added) == 0 {
		return 0
	}
	more := packs(packedNow+added) - packs(packedNow)
	return p.transfer(crossing) - p.requests(more, more*remoteBrokers)
}
