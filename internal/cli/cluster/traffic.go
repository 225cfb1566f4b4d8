package cluster

import (
	"cmp"
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/traffic"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// maxTrafficRows limits each table. The JSON has all rows.
const maxTrafficRows = 20

func trafficCommand(a *app.App) *cobra.Command {
	var sample time.Duration
	prices := traffic.ListPrices()
	cmd := &cobra.Command{
		Use:   "traffic",
		Short: "Show the traffic between zones, and what it costs",
		Long: "Show the record bytes that cross zones for each topic, and what they cost per month.\n\n" +
			"A zone is a broker.rack. The command also lists the consumers that are not known to fetch from their own zone,\n" +
			"the bucket requests of replication, and the topics that would cost less with replication.path=bucket.\n" +
			"Traffic that cannot be attributed, such as that of producers, is shown as unknown, with its upper bound. The default\n" +
			"prices are AWS list prices in us-east-1. It needs Describe on the cluster. The exit code is 3 if some traffic could\n" +
			"not be measured, as on Apache Kafka.",
		Example: "  tidemark cluster traffic\n  tidemark cluster traffic --sample 10m --transfer-price 0.01",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if sample < 100*time.Millisecond {
				return app.Usage("--sample must be at least 100ms")
			}
			if !traffic.ValidPrice(prices.TransferPerGB) || !traffic.ValidPrice(prices.PutsPer1000) || !traffic.ValidPrice(prices.GetsPer1000) {
				return app.Usage("a price must be from 0 to 1,000,000 dollars")
			}
			return showTraffic(cmd.Context(), a, sample, prices)
		},
	}
	f := cmd.Flags()
	f.DurationVar(&sample, "sample", 10*time.Second, "how long to measure")
	f.Float64Var(&prices.TransferPerGB, "transfer-price", prices.TransferPerGB, "`DOLLARS` per GB between zones, for both sides together")
	f.Float64Var(&prices.PutsPer1000, "put-price", prices.PutsPer1000, "`DOLLARS` per 1,000 PUT requests to the bucket")
	f.Float64Var(&prices.GetsPer1000, "get-price", prices.GetsPer1000, "`DOLLARS` per 1,000 GET requests to the bucket")
	return cmd
}

func showTraffic(ctx context.Context, a *app.App, sample time.Duration, prices traffic.Prices) error {
	from, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	defer from.Close()
	if !a.JSON() {
		a.Note("Measuring for %s...", sample)
	}
	rates, err := traffic.Meter{Cluster: from, Sample: sample, Timeout: a.Timeout}.Measure(ctx)
	if err != nil {
		return app.From(err)
	}
	report := traffic.Price(rates, prices)
	v := coverage.Judge(rates, func([]traffic.Broker) bool { return false })
	return a.End(app.Ending{
		Verdict: v,
		JSON: struct {
			SampleMs int64 `json:"sample_ms"`
			traffic.Report
			app.Judged
		}{sample.Milliseconds(), report, app.JudgedBy(v)},
		Text: func() { printTraffic(a, &report) },
	})
}

func printTraffic(a *app.App, r *traffic.Report) {
	a.Printf("Cross-zone cost per month: %s\n", r.Total.Cost.String())
	if len(r.Topics) > 0 {
		t := app.NewTable("TOPIC", ">REPLICATION", ">CONSUMERS", ">PRODUCERS", ">PER-MONTH")
		for _, l := range r.Topics[:min(len(r.Topics), maxTrafficRows)] {
			t.Row(l.Topic, r.Crossing(l.Replication), r.Crossing(l.Consumers), r.Crossing(l.Producers), l.Cost.String())
		}
		a.Printf("\n")
		printFirstRows(a, t, len(r.Topics))
	}
	if len(r.Consumers) > 0 {
		t := app.NewTable("CLIENT-ID", "HOST", "RACK", "TOPIC", ">CROSS-ZONE", "CAUSE")
		for _, c := range r.Consumers[:min(len(r.Consumers), maxTrafficRows)] {
			t.Row(cmp.Or(c.ClientID, "-"), c.Host, cmp.Or(c.Rack, "-"), c.Topic, r.Crossing(c.Flow), c.Cause.Words())
		}
		a.Printf("\nConsumers that are not known to fetch from their own zone:\n")
		printFirstRows(a, t, len(r.Consumers))
	}
	a.Printf("\n")
	for _, note := range r.Notes() {
		a.Printf("%s\n", note)
	}
}

func printFirstRows(a *app.App, t *app.Table, rows int) {
	a.Print(t)
	if rows > maxTrafficRows {
		a.Printf("and %s more; --format json shows all\n", words.Count(rows-maxTrafficRows))
	}
}
