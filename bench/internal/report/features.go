package report

// These name the row features, its cases and its metric.
const (
	Features = "features"

	SerialTransactions = "transactions of 1 producer"
	ManyTransactions   = "transactions of 16 producers"
	NewPartitions      = "new partitions until writable"
	SharedInBatches    = "records of a share group, 500 per poll"
	SharedSingly       = "records of a share group, 1 per poll"

	Rate = "rate"
)

var featuresTable = ofTwo("three replicas, per second", featureQuotes(
	SerialTransactions, ManyTransactions, NewPartitions, SharedInBatches, SharedSingly)...)

// featuresHeadlineTable leaves out the single producer, which mostly measures Kafka's backoff.
var featuresHeadlineTable = ofTwo("Three replicas, per second", featureQuotes(
	ManyTransactions, NewPartitions, SharedInBatches, SharedSingly)...)

func featureQuotes(cases ...string) (quotes []quote) {
	for _, what := range cases {
		quotes = append(quotes, quoted(what, key{Features, what, Rate}))
	}
	return quotes
}
