package loader

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
)

// maxQueuedBytes bounds the bytes waiting to be applied. Beyond it, the quorum waits.
const maxQueuedBytes = 64 << 20

// ErrClosed is returned to callers that wait when the loader closes.
var ErrClosed = errors.New("metadata loader: closed")

// Kind is the source of an image.
type Kind int8

// Kinds of manifests (LoaderManifestType).
const (
	LogDelta Kind = iota // committed batches
	Snapshot             // a snapshot, possibly with batches after it
)

// Manifest describes one published image.
type Manifest struct {
	Kind   Kind
	Offset int64 // last offset in the image
	Epoch  int32
	// Aligned means that Offset is the end of a batch, so that a snapshot may be taken
	// there.
	Aligned bool
	// Batches and Bytes count what was applied since the last published image.
	Batches int
	Bytes   int64
	// Leadership is the latest known leadership when the image was built.
	Leadership quorum.Leadership
}

// Publisher receives every new image. OnMetadata must not keep delta. It should return
// quickly, because the next image waits for it.
type Publisher interface {
	Name() string
	OnMetadata(delta *image.Delta, im *image.Image, m Manifest)
}

// QuietPublisher is a Publisher that also receives images in which only the offset
// changed, because of no-op and control records.
type QuietPublisher interface {
	Publisher
	OnQuiet(im *image.Image, m Manifest)
}

// LeaderPublisher is a Publisher that also receives leader changes, in order with the
// images.
type LeaderPublisher interface {
	Publisher
	OnLeadership(l quorum.Leadership)
}

// Options configure a Loader.
type Options struct {
	Logger *slog.Logger
	// OnError is called once if a record cannot be applied, because of a bug or a newer
	// format. The loader then stops and keeps its last image.
	OnError func(error)
}

// event is one queued call. Exactly one field is set.
type event struct {
	committed *quorum.Committed
	leader    *quorum.Leadership
	add       *addition
}

// addition is a publisher that is being added.
type addition struct {
	p    Publisher
	done chan struct{}
}

// Loader builds and publishes metadata images. It implements quorum.Listener.
type Loader struct {
	opts Options
	log  *slog.Logger

	mu          sync.Mutex
	queue       []event
	queuedBytes int64
	busy        bool // work is in use, by run or by OnSnapshot
	closed      bool
	failed      error
	applied     *image.Image  // the newest image
	settled     int64         // last offset read when applied was built; it may be inside an open transaction
	published   *image.Image  // the newest image that all publishers have received
	pulse       pulse         // of published
	changed     chan struct{} // closed and replaced whenever a field above changes

	work worker
	done chan struct{}
}

// New returns a loader with an empty image. Call Start next.
func New(o Options) *Loader {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OnError == nil {
		o.OnError = func(error) {}
	}
	empty := image.Empty()
	return &Loader{
		opts: o, log: o.Logger, applied: empty, published: empty, settled: -1,
		changed: make(chan struct{}), done: make(chan struct{}), work: newWorker(empty),
	}
}

// Start starts publishing to publishers, in this order. It includes what the quorum has
// already delivered. Call it once.
func (l *Loader) Start(publishers ...Publisher) {
	l.work.publishers = append(l.work.publishers, publishers...)
	go l.run()
}

// AddPublisher adds a publisher to a running loader. It returns after the publisher has
// received the whole image, or at once if nothing has been published yet.
func (l *Loader) AddPublisher(ctx context.Context, p Publisher) error {
	a := &addition{p, make(chan struct{})}
	l.push(event{add: a}, 0)
	select {
	case <-a.done:
		return nil
	case <-l.done:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close stops the loader and drops queued events. It waits for a publisher that is
// running. Call it only after Start.
func (l *Loader) Close() {
	l.mu.Lock()
	l.closed = true
	l.wakeLocked()
	l.mu.Unlock()
	<-l.done
}

// Image returns the newest image that all publishers have received.
func (l *Loader) Image() *image.Image {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.published
}

// AwaitOffset waits until all publishers have received an image that contains offset.
func (l *Loader) AwaitOffset(ctx context.Context, offset int64) error {
	return l.wait(ctx, func() bool { return l.published.Offset >= offset })
}

// AwaitImage waits until all publishers have received an image for which ready returns
// true. ready must return quickly and must not call the loader.
func (l *Loader) AwaitImage(ctx context.Context, ready func(*image.Image) bool) error {
	return l.wait(ctx, func() bool { return ready(l.published) })
}

// AwaitApplied waits until everything up to offset has been read, and returns the
// resulting image. The publishers may not have received it yet. If a transaction is still
// open at offset, its records are not in the image.
func (l *Loader) AwaitApplied(ctx context.Context, offset int64) (*image.Image, error) {
	var im *image.Image
	err := l.wait(ctx, func() bool { im = l.applied; return l.settled >= offset })
	return im, err
}

// wait blocks until cond holds. It calls cond with mu held.
func (l *Loader) wait(ctx context.Context, cond func() bool) error {
	for {
		l.mu.Lock()
		ok, closed, failed, changed := cond(), l.closed, l.failed, l.changed
		l.mu.Unlock()
		switch {
		case ok:
			return nil
		case failed != nil:
			return failed
		case closed:
			return ErrClosed
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (l *Loader) wakeLocked() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// push queues an event. It blocks while the queue is full.
func (l *Loader) push(e event, sizeBytes int64) {
	err := l.wait(context.Background(), func() bool {
		if l.queuedBytes > 0 && l.queuedBytes+sizeBytes > maxQueuedBytes {
			return false
		}
		if !l.closed && l.failed == nil {
			l.queue = append(l.queue, e)
			l.queuedBytes += sizeBytes
			l.wakeLocked()
		}
		return true
	})
	if err != nil {
		l.log.Debug("metadata event dropped", "err", err)
	}
}

// OnCommitted implements quorum.Listener.
func (l *Loader) OnCommitted(c quorum.Committed) {
	var size int64
	for _, b := range c.Batches {
		size += int64(b.SizeBytes)
	}
	l.push(event{committed: &c}, size)
}

// OnLeadership implements quorum.Listener.
func (l *Loader) OnLeadership(q quorum.Leadership) { l.push(event{leader: &q}, 0) }

// OnSnapshot implements quorum.Listener. The file is valid only during this call, so
// OnSnapshot reads it here, after the worker has finished everything queued. New events
// wait until the snapshot is loaded.
func (l *Loader) OnSnapshot(r *quorum.SnapshotReader) {
	err := l.wait(context.Background(), func() bool {
		idle := len(l.queue) == 0 && !l.busy
		l.busy = l.busy || idle
		return idle
	})
	if err != nil {
		return
	}
	err = l.work.loadSnapshot(r)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = false
	l.wakeLocked()
	if err != nil {
		l.failLocked(err)
	}
}

func (l *Loader) failLocked(err error) {
	l.failed = err
	l.queue, l.queuedBytes = nil, 0
	l.wakeLocked()
	l.log.Error("metadata cannot be applied, it stays at the last image", "offset", l.published.Offset, "err", err)
	go l.opts.OnError(err)
}

// run applies and publishes queued events until the loader closes.
func (l *Loader) run() {
	defer close(l.done)
	for {
		events, ok := l.take()
		if !ok {
			return
		}
		out, err := l.work.apply(events)
		l.mu.Lock()
		if err != nil {
			l.failLocked(err)
		}
		l.applied, l.settled = l.work.base, l.work.settled
		l.wakeLocked()
		l.mu.Unlock()
		l.work.publish(out)
		l.mu.Lock()
		l.busy = false
		if out.im != nil {
			l.published = out.im
			l.pulse.beat(time.Now())
		}
		l.wakeLocked()
		l.mu.Unlock()
	}
}

// take waits for events and removes all of them from the queue.
func (l *Loader) take() ([]event, bool) {
	for {
		l.mu.Lock()
		events, closed, changed := l.queue, l.closed, l.changed
		if !closed && !l.busy && len(events) > 0 {
			l.queue, l.queuedBytes, l.busy = nil, 0, true
			l.wakeLocked()
			l.mu.Unlock()
			return events, true
		}
		l.mu.Unlock()
		if closed {
			return nil, false
		}
		<-changed
	}
}
