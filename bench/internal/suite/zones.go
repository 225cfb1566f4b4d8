package suite

import (
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	// zoneDelay is the one-way latency between two availability zones.
	zoneDelay = 500 * time.Microsecond
	// steadyRate is the records per second of the steady flow.
	steadyRate = 1000
)

var zoneToolCases = []toolCase{
	{report.LargeToSix, 1024, 6, 200_000, []tool{producerTool}},
	{report.EndToEnd, 1024, 1, 1000, []tool{latencyTool}},
	{report.LargeToOne, 1024, 1, 80_000, []tool{producerTool}},
	{report.SteadyFlow, 300, 1, 6 * steadyRate, []tool{steadyTool}},
}

var steadyTool = tool{
	name: "steady flow", onlyProduces: true, own: steadyFlow,
	series: report.Series{Metric: report.MedianAck, Unit: "ms", Less: true},
}

// kafkaToolsInZones runs Kafka's own tools against three replicas, with the latency of three zones between them.
func (r *Run) kafkaToolsInZones() error {
	r.Out.Settings["The proxy between the nodes of the row "+report.ToolsZones] = []string{linkSettings(zoneDelay)}
	return r.toolsRow(report.ToolsZones, zoneToolCases, r.startZones)
}

// startZones starts three nodes of the same system as p, each in a zone of its own.
func (r *Run) startZones(p peer.Peer) (s *site, err error) {
	s = &site{}
	if s.Cluster, s.links, err = peer.NewDistantCluster(p, joinAtOnce); err != nil {
		return s, err
	}
	if err := s.links.Start(r.o.Self, zoneDelay); err != nil {
		return s, err
	}
	return s, s.Start()
}

// steadyFlow returns the median time until an acknowledgement, in ms. Kafka's tools report only whole milliseconds,
// so the load is our own.
func steadyFlow(s *site, topic string, c toolCase) (float64, error) {
	leader, err := load.Leader(s.Addrs()[0], topic)
	if err != nil {
		return 0, err
	}
	long := time.Duration(c.records) * time.Second / steadyRate
	lat, err := load.OpenLoop(load.OpenLoopOptions{
		Addr: leader, Topic: topic, RecordBytes: c.recordBytes, PerSecond: steadyRate, For: long, Skip: long / 6,
		InFlight: inFlight, ProduceOnly: true,
	})
	if err != nil {
		return 0, err
	}
	return lat.Produce.Quantile(.5).Seconds() * 1e3, nil
}
