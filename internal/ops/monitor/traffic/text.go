package traffic

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/words"
)

const maxTopicsNamed = 10

// Rate writes bytes per second.
func Rate(bytesPerSecond float64) string {
	return words.Bytes(int64(math.Ceil(bytesPerSecond))) + "/s"
}

// Dollars writes an amount, with cents only if it is small.
func Dollars(amount float64) string {
	switch {
	case amount == 0:
		return "$0"
	case amount < 9.995:
		return fmt.Sprintf("$%.2f", max(amount, 0.01))
	}
	return "$" + words.Count(int64(math.Round(amount)))
}

// bounds never shows what is unknown as zero. high is nil if there is no upper bound.
func bounds(low float64, high *float64, format func(float64) string) string {
	switch {
	case high == nil && low == 0:
		return "unknown"
	case high == nil:
		return "at least " + format(low)
	case format(low) == format(*high):
		return format(low)
	case low == 0:
		return "unknown, up to " + format(*high)
	}
	return format(low) + " to " + format(*high)
}

// String writes the bounds of a cost.
func (c Cost) String() string { return bounds(c.Min, c.Max, Dollars) }

// Crossing writes the bounds of the part of a flow that crosses zones.
func (r Report) Crossing(f Flow) string {
	if r.Partial {
		return bounds(f.CrossZone, nil, Rate)
	}
	return bounds(f.CrossZone, new(f.mayCross()), Rate)
}

// Words describes a cause in a table.
func (c Cause) Words() string {
	return map[Cause]string{
		NoClientRack:        "no client.rack",
		UnknownRack:         "no broker has this rack",
		FollowerFetchingOff: "follower fetching is off",
		NoReplicaInRack:     "no in-sync replica in its rack",
	}[c]
}

func someOf(topics []string) string {
	names := strings.Join(topics[:min(len(topics), maxTopicsNamed)], ", ")
	if len(topics) > maxTopicsNamed {
		names += fmt.Sprintf(" and %d more", len(topics)-maxTopicsNamed)
	}
	return names
}

// Notes returns sentences on what is unknown and what to do, and on the prices.
func (r Report) Notes() (notes []string) {
	add := func(applies bool, format string, args ...any) {
		if applies {
			notes = append(notes, fmt.Sprintf(format, args...))
		}
	}
	has := func(causes ...Cause) bool {
		return slices.ContainsFunc(r.Consumers, func(c Consumer) bool { return slices.Contains(causes, c.Cause) })
	}
	add(r.Bucket.PutsPerSecond+r.Bucket.GetsPerSecond+r.Total.ViaBucket > 0,
		"Followers receive %s through the bucket, with %s PUTs and %s GETs per second. Those cost %s per month, which the total includes.",
		Rate(r.Total.ViaBucket), words.Rate(r.Bucket.PutsPerSecond), words.Rate(r.Bucket.GetsPerSecond), r.Bucket.Cost)
	packed, direct := r.bucketTopics()
	add(len(packed) > 0, "Replicated through the bucket: %s.", someOf(packed))
	add(len(direct) > 0, "Replicated mostly directly despite replication.path=bucket: %s.", someOf(direct))
	add(len(direct) > 0 && r.PackFault, `The bucket has failed recently; "tidemark cluster health" has the cause.`)
	add(len(direct) > 0 && !r.PackFault, "A broker skips the bucket if it collects less than %s in 250 ms, or a follower is catching up. "+
		"Acknowledgements are still slow, which throttles producers with small batches. Raise batch.size, or set replication.path=direct.",
		words.Bytes(minPackBytes))
	if p := r.Payoff; p != nil {
		add(true, "Replicating %s through the bucket (replication.path=bucket) would save about %s per month, with slower acknowledgements.",
			someOf(p.Topics), Dollars(p.Saving))
	}
	add(len(r.BrokersWithoutRack) > 0, "No broker.rack on broker %s, so the zone of that traffic is unknown.",
		strings.ReplaceAll(strings.Trim(fmt.Sprint(r.BrokersWithoutRack), "[]"), " ", ", "))
	add(has(NoClientRack, UnknownRack), "Set each consumer's client.rack to the broker.rack of its zone.")
	add(has(FollowerFetchingOff), "Set replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector on the brokers.")
	add(r.UnnamedBytesPerSecond > max(1024, r.Total.Consumers.mayCross()/20),
		"%s goes to consumers that are not listed, such as share consumers and tools.", Rate(r.UnnamedBytesPerSecond))
	add(r.Total.Producers.Unknown > 0, "Producers do not report their zone. With three zones, about two thirds of their traffic crosses.")
	source := ""
	if r.Prices == ListPrices() {
		source = " (AWS list prices, us-east-1)"
	}
	add(true, "Costs assume these rates for 30 days, at $%g per GB between zones, $%g per 1,000 PUTs and $%g per 1,000 GETs%s.",
		r.Prices.TransferPerGB, r.Prices.PutsPer1000, r.Prices.GetsPer1000, source)
	return notes
}
