package loader

import (
	"log/slog"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
)

// Snapshotter takes snapshots of the metadata log. quorum.Node implements it.
type Snapshotter interface {
	TakeSnapshot(im *image.Image) (quorum.SnapshotID, error)
}

// GeneratorOptions configure a SnapshotGenerator.
type GeneratorOptions struct {
	Log Snapshotter
	// Config says when to take a snapshot. Without MaxIntervalMs, time alone is no reason.
	Config config.SnapshotsConfig
	// NowMs is a monotonic clock.
	NowMs  func() int64
	Logger *slog.Logger
}

// SnapshotGenerator is a publisher that takes a snapshot of the metadata log after a
// number of bytes or a time (SnapshotGenerator in Apache Kafka 4.4). Each snapshot runs
// on its own goroutine, one at a time.
type SnapshotGenerator struct {
	opts GeneratorOptions

	// Only the loader's goroutine uses these.
	bytes  int64
	lastMs int64

	mu      sync.Mutex
	running bool
	// stored is the highest tidemark.version in the last snapshot and the log behind it. While the
	// level is lower, a snapshot is due: an older release could not replay the record of the higher
	// one. sinceBegun is what stored becomes when the running snapshot is complete.
	stored, sinceBegun int16
	failed             bool // the last snapshot
	wg                 sync.WaitGroup
}

// retryMs is the pause after a failed snapshot that a lowered level needs.
const retryMs = 5000

// StoredLevel returns the highest tidemark.version that a start of this node would read.
func (g *SnapshotGenerator) StoredLevel() int16 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.stored
}

// NewSnapshotGenerator returns a generator. Pass it to the loader as a publisher.
func NewSnapshotGenerator(o GeneratorOptions) *SnapshotGenerator {
	if o.NowMs == nil {
		start := time.Now()
		o.NowMs = func() int64 { return time.Since(start).Milliseconds() }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &SnapshotGenerator{opts: o, lastMs: o.NowMs()}
}

// Name implements Publisher.
func (g *SnapshotGenerator) Name() string { return "SnapshotGenerator" }

// OnMetadata implements Publisher.
func (g *SnapshotGenerator) OnMetadata(d *image.Delta, im *image.Image, m Manifest) {
	g.mu.Lock()
	g.stored, g.sinceBegun = max(g.stored, d.HighestOwnLevel()), max(g.sinceBegun, d.HighestOwnLevel())
	g.mu.Unlock()
	g.consider(im, m)
}

// OnQuiet implements QuietPublisher.
func (g *SnapshotGenerator) OnQuiet(im *image.Image, m Manifest) { g.consider(im, m) }

func (g *SnapshotGenerator) consider(im *image.Image, m Manifest) {
	if m.Kind == Snapshot {
		g.bytes = 0
	}
	g.bytes += m.Bytes
	now := g.opts.NowMs()
	due := g.bytes >= g.opts.Config.MaxBytes || g.opts.Config.MaxIntervalMs > 0 && g.bytes > 0 && now-g.lastMs >= g.opts.Config.MaxIntervalMs
	level := im.Features.Level(formats.Feature)
	g.mu.Lock()
	defer g.mu.Unlock()
	due = due || level < g.stored && (!g.failed || now-g.lastMs >= retryMs)
	if !due || g.running || !m.Aligned || !im.Features.Has(image.FeatureMetadataVersion) {
		return
	}
	g.running, g.sinceBegun = true, level
	g.bytes, g.lastMs = 0, now
	g.wg.Add(1)
	go g.take(im)
}

func (g *SnapshotGenerator) take(im *image.Image) {
	defer g.wg.Done()
	id, err := g.opts.Log.TakeSnapshot(im)
	if err != nil {
		g.opts.Logger.Error("metadata snapshot failed, the next one is tried as usual", "offset", im.Offset+1, "err", err)
	} else {
		g.opts.Logger.Info("took a metadata snapshot", "offset", id.Offset, "epoch", id.Epoch)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.running, g.failed = false, err != nil
	if err == nil {
		g.stored = g.sinceBegun
	}
}

// Wait blocks until no snapshot is being taken. Close the loader first.
func (g *SnapshotGenerator) Wait() { g.wg.Wait() }

var _ QuietPublisher = (*SnapshotGenerator)(nil)
