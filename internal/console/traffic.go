package console

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/traffic"
)

const (
	trafficSample = 3 * time.Second
	// maxRemoteConsumers is how many the page lists.
	maxRemoteConsumers = 50
)

type trafficPage struct {
	Prices traffic.Prices
	// Report is nil until the first sample is complete.
	Report        *traffic.Report
	Topics        list[traffic.Line]
	Consumers     []traffic.Consumer
	MoreConsumers int
	Unseen        coverage.Gaps
}

// traffic shows what "tidemark cluster traffic" does.
func (v *viewer) traffic(r *http.Request) (page, error) {
	type rates = coverage.Reading[[]traffic.Broker]
	prices, err := pricesIn(r)
	if err != nil {
		return page{}, err
	}
	d := &trafficPage{Prices: prices}
	p := page{Template: "traffic", Title: "Traffic", Nav: "cluster", Refresh: refreshNormally, Data: d}
	read, running, err := later(v.jobs, "traffic", func(ctx context.Context, _ func(*rates)) (*rates, error) {
		read, err := traffic.Meter{Cluster: v.reader, Sample: trafficSample, Timeout: v.timeout}.Measure(ctx)
		return &read, err
	})
	if read == nil || err != nil {
		if running {
			p.Refresh = refreshSoon
		}
		return p, err
	}
	d.Report, d.Unseen = new(traffic.Price(*read, prices)), coverage.GapsOf(*read)
	d.Topics = newList(r, d.Report.Topics, func(l *traffic.Line) string { return l.Topic }, "cost", nil)
	d.Consumers = d.Report.Consumers[:min(len(d.Report.Consumers), maxRemoteConsumers)]
	d.MoreConsumers = len(d.Report.Consumers) - len(d.Consumers)
	return p, nil
}

func pricesIn(r *http.Request) (traffic.Prices, error) {
	prices := traffic.ListPrices()
	for name, price := range map[string]*float64{"transfer": &prices.TransferPerGB, "put": &prices.PutsPer1000, "get": &prices.GetsPer1000} {
		text := r.URL.Query().Get(name)
		if text == "" {
			continue
		}
		var err error
		if *price, err = strconv.ParseFloat(text, 64); err != nil || !traffic.ValidPrice(*price) {
			return prices, wrong("A price is not valid.", "Enter a number of dollars, such as 0.02.")
		}
	}
	return prices, nil
}
