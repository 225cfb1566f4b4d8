package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirrorfetch"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
)

// openMirrors lets this broker copy the partitions of mirrors that it comes to lead. It starts after the replicas, and
// so stops before them.
func (b *brokerRole) openMirrors() {
	b.mirrors = mirrorfetch.New(mirrorfetch.Options{
		Replicas: b.replicas, Config: b.cfg.Mirrors, Open: b.opts.OpenMirrorSource, Logger: b.log,
	})
	b.onStop(stopServices, infallible(b.mirrors.Close))
	b.collect(func(m *telemetry.Registry) { m.CollectMirrors(b.mirrors.Reports, b.mirrors.FetchedBytes) })
}

// lackingSources returns the sources of the cluster's mirrors whose client files this broker cannot use.
func (b *brokerRole) lackingSources(im *image.Image) []string {
	sources := map[string]bool{}
	for r, values := range im.Configs.All() {
		if source := values[mirroring.SourceSetting]; r.Type == image.ResourceTopic && source != "" {
			sources[source] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(sources)), func(source string) bool { return b.mirrors.CheckSource(source) == nil })
}

// mirrorCommitSamples reads the notes of "mirror run" on the mirrors that copy. Only the coordinator of a source's
// notes gets them, so one broker reports each mirror.
func (b *brokerRole) mirrorCommitSamples() (samples []telemetry.MirrorCommitsSample) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	for source, topics := range copyingTopics(b.loader.Image()) {
		req := kmsg.NewOffsetFetchRequestGroup()
		req.Group = mirroring.NotesGroup(source)
		for _, t := range b.groups.Fetch(ctx, &req, false).Topics {
			if atMs, noted := oldestCopyMs(t.Partitions); noted && topics[t.Topic] {
				age := seconds(max(0, time.Now().UnixMilli()-atMs))
				samples = append(samples, telemetry.MirrorCommitsSample{Source: source, Topic: t.Topic, AgeSeconds: age})
			}
		}
	}
	return samples
}

// copyingTopics returns the names of the mirrors that are not stopped, by source.
func copyingTopics(im *image.Image) map[string]map[string]bool {
	bySource := map[string]map[string]bool{}
	for r, values := range im.Configs.All() {
		if r.Type != image.ResourceTopic || !mirroring.State(values[mirroring.StateSetting]).Copies() {
			continue
		}
		source := values[mirroring.SourceSetting]
		if bySource[source] == nil {
			bySource[source] = map[string]bool{}
		}
		bySource[source][r.Name] = true
	}
	return bySource
}

// oldestCopyMs returns the oldest time among the notes on the partitions of a topic.
func oldestCopyMs(notes []kmsg.OffsetFetchResponseGroupTopicPartition) (oldestMs int64, noted bool) {
	for _, p := range notes {
		if p.Metadata == nil {
			continue
		}
		if atMs, isNote := mirroring.CommitsCopiedAtMs(*p.Metadata); isNote && (!noted || atMs < oldestMs) {
			oldestMs = atMs
			noted = true
		}
	}
	return oldestMs, noted
}
