package telemetry

import "github.com/tidemark-io/tidemark/internal/node/telemetry/clientmetrics"

// What clients push. Only a broker with client.telemetry.enable has these.
var (
	pushingClients = define("tidemark_client_instances", gauge, "Clients that have recently asked this broker for their telemetry subscription, or pushed metrics (KIP-714).")
	clientGauge    = define("tidemark_client_metric", gauge,
		"A gauge that clients push. stat is the mean, max or sum of its points, over the clients with that id.", "client_id", "metric", "stat")
	clientCounter = define("tidemark_client_metric_increase_total", counter,
		"A counter that clients push: the sum of the increases that the clients with that id have reported to this broker.", "client_id", "metric")
	clientDropped = define("tidemark_client_metrics_dropped_total", counter,
		"Metrics in accepted pushes that were not kept: above a limit, not subscribed, or neither a gauge nor a sum.")
)

// CollectClientMetrics registers a collector for what clients push.
func (r *Registry) CollectClientMetrics(read func() clientmetrics.Totals) {
	r.onScrape([]*metric{pushingClients, clientGauge, clientCounter, clientDropped}, nil, func(emit func(*metric, float64, ...string)) {
		t := read()
		emit(pushingClients, float64(t.Clients))
		emit(clientDropped, float64(t.Dropped))
		for _, s := range t.Series {
			if s.Counter {
				emit(clientCounter, s.Sum, s.ClientID, s.Metric)
				continue
			}
			emit(clientGauge, s.Mean(), s.ClientID, s.Metric, "mean")
			emit(clientGauge, s.Max, s.ClientID, s.Metric, "max")
			emit(clientGauge, s.Sum, s.ClientID, s.Metric, "sum")
		}
	})
}
