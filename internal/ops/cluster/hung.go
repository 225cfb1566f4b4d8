package cluster

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/finding"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
)

// askAboutHungDisks asks the brokers themselves if the controller has reported a hung disk, because it has no paths, or has
// reported nothing, because its own disk may hang. The answers only add to the status, so a missing one is no gap.
func (r *Reader) askAboutHungDisks(parent context.Context, s *Status) {
	if s.HealthRead && !slices.ContainsFunc(s.Unhealthy, func(u UnhealthyBroker) bool { return u.Kind == replicahealth.HungDisk }) {
		return
	}
	ctx, cancel := withOwnDeadline(parent, r.patience)
	defer cancel()
	up := s.BrokersIn(BrokerUp)
	for i, events := range Each(up, func(id int32) []history.Event {
		resp, err := r.Ask(ctx, id, (&history.Query{Live: true}).Request())
		if err != nil {
			return nil
		}
		a, _ := history.In(resp.(*kmsg.DescribeClusterResponse)) // Apache Kafka has no history
		return a.Events
	}) {
		s.noteHungDisks(up[i], events)
	}
}

// noteHungDisks takes a broker's answer to history.Query.Live.
func (s *Status) noteHungDisks(broker int32, events []history.Event) {
	standing := replicahealth.Standing{ID: broker, Problem: replicahealth.HungDisk}
	var paths []string
	for _, e := range events {
		if e.Finding != nil && e.Finding.Kind == finding.DiskHung {
			paths, standing.WaitMs = append(paths, e.Finding.Subject), max(standing.WaitMs, e.TookMs)
		}
	}
	if len(paths) == 0 {
		return
	}
	i := slices.IndexFunc(s.Unhealthy, func(u UnhealthyBroker) bool { return u.Broker == broker && u.Kind == replicahealth.HungDisk })
	if i < 0 {
		i, s.Unhealthy = len(s.Unhealthy), append(s.Unhealthy, unhealthyBroker(standing))
	}
	s.Unhealthy[i].HungDirs = paths
	s.Unhealthy[i].Problem += " at " + strings.Join(paths, ", ")
}
