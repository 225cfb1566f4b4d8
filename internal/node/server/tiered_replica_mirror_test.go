package server

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

func TestTieredMirrorOfATieredSource(t *testing.T) {
	t.Parallel()
	const topic = "clicks"
	source := startWithBucket(t, sourceClusterID, 1)
	p := &mirrorPair{t: t, source: source.side, sourcesDir: t.TempDir()}
	p.writeClientFile("old", "bootstrap.servers="+source.clientAddr(0))
	target := startWithBucket(t, testClusterID, 2, "mirror.sources.dir="+p.sourcesDir)

	// The source answers without records while it loads them.
	id := source.create(topic, []int32{0}, onlyInBucket())
	source.fill(topic, 10)
	source.awaitOnlyInBucket(0, topic, 100)
	settings := onlyInBucket()
	of := mirroring.SourceID{ClusterID: sourceClusterID, TopicID: id}
	for name, value := range (mirroring.Settings{Source: "old", ID: of, State: mirroring.Following}).Values() {
		settings[name] = value
	}
	target.create(topic, []int32{1}, settings)
	first := target.awaitOnlyInBucket(1, topic, 100)

	// A new leader compares the last batch, and does not go on without it.
	resume := target.stopStore()
	target.restart(1)
	source.fill(topic, 1)
	target.awaitTieringAt(1, topic, "a read of the last batch", func(r tiering.Report) bool { return r.ReadCause != "" })
	if r := target.awaitReport(topic, "a report", func(mirroring.Report) bool { return true }); r.End != 100 || r.Hold != "" {
		t.Errorf("without the store the mirror reports %+v", r)
	}
	resume()
	target.awaitOnlyInBucket(1, topic, 110)

	// A leader that has waited for the bucket copies afterwards.
	target.replaceDisk(1)
	source.fill(topic, 1)
	target.awaitCopy(topic, 120)
	target.wantOffsets(topic, 0, 120)

	// Starting again leaves the slices below the log start.
	target.stop(1)
	source.fill(topic, 3)
	source.deleteBelow(topic, 140)
	target.start(1)
	target.awaitReport(topic, "the hold", func(r mirroring.Report) bool { return r.Hold == mirroring.Gone })
	target.setState(topic, mirroring.Starting)
	if r := target.awaitOnlyInBucket(1, topic, 150); r.Start != 140 {
		t.Errorf("after starting again it reports %+v", r)
	}
	target.awaitFirstSliceGone(first)
	target.wantOffsets(topic, 140, 150)
}
