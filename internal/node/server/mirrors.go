package server

import (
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
