package telemetry

import (
	"strconv"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// CollectMirrors registers a collector for the partitions of mirrors that this broker leads, and for the bytes that
// each source has sent.
func (r *Registry) CollectMirrors(reports func() map[types.TopicPartition]mirroring.Report, fetched func() map[string]int64) {
	metrics := []*metric{mirrorState, mirrorLagRecords, mirrorLagSeconds, mirrorHeld, mirrorLinkDown, mirrorBytes}
	r.onScrape(metrics, nil, func(emit func(*metric, float64, ...string)) {
		for source, bytes := range fetched() {
			emit(mirrorBytes, float64(bytes), source)
		}
		for tp, report := range reports() {
			partition := strconv.Itoa(int(tp.Partition))
			emit(mirrorState, 1, report.Source, tp.Topic, partition, string(report.State))
			if !report.State.Copies() {
				continue
			}
			if lag, known := report.Lag(); known {
				emit(mirrorLagRecords, float64(lag), report.Source, tp.Topic, partition)
			}
			if report.BehindMs != mirroring.Unknown {
				emit(mirrorLagSeconds, float64(report.BehindMs)/1000, report.Source, tp.Topic, partition)
			}
			if report.Hold != "" {
				emit(mirrorHeld, 1, report.Source, tp.Topic, partition, string(report.Hold))
			}
			if report.Link != mirroring.LinkUp {
				emit(mirrorLinkDown, 1, report.Source, tp.Topic, partition, string(report.Link))
			}
		}
	})
}

// MirrorCommitsSample tells how old the committed offsets are that were copied for a mirror.
type MirrorCommitsSample struct {
	Source, Topic string
	AgeSeconds    float64
}

// CollectMirrorCommits registers a collector for the mirrors whose notes this broker has as a group coordinator.
func (r *Registry) CollectMirrorCommits(samples func() []MirrorCommitsSample) {
	r.onScrape([]*metric{mirrorCommitsAge}, nil, func(emit func(*metric, float64, ...string)) {
		for _, s := range samples() {
			emit(mirrorCommitsAge, s.AgeSeconds, s.Source, s.Topic)
		}
	})
}
