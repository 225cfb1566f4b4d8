package transit

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	// defaultBudgetBytes has room for 16 full packs.
	defaultBudgetBytes = 64 << 20
	// probeEvery is the pause after a failed probe, which has delayed no record.
	probeEvery = 2 * time.Second
	// A failed pack has delayed records, so the pause after it doubles between these limits while failures recur.
	minPause, maxPause = time.Second, 30 * time.Second
	// remembered is how long a failure is reported, and counts as recent. It outlasts the time between two sweeps.
	remembered = 90 * time.Second
	// minProbeBytes is the size of the first probe. Later ones are as large as the request that has failed.
	minProbeBytes = 1 << 10
)

// Options configure a Service.
type Options struct {
	Store     objstore.Store
	ClusterID string
	NodeID    int32
	// BudgetBytes limits the packs that are being uploaded. It is at most 64 MiB, which is the default.
	BudgetBytes int64
	// Keep returns how long a pack stays in the bucket. Without it, the service never looks for old packs.
	Keep func() time.Duration
	// SweepsAll reports whether this broker deletes the packs that others have left behind.
	SweepsAll func() bool
	Logger    *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	o       Options
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	wanted  chan struct{} // somebody would use the bucket if it worked

	period     atomic.Pointer[period] // nil unless the bucket works
	buffers    memory.Pool
	usedBytes  atomic.Int64
	attempts   atomic.Int32 // that have not returned, including those that were given up
	hasWritten atomic.Bool  // this broker's folder may have packs
	puts, gets atomic.Int64

	mu         sync.Mutex // guards the fields below, and each change of period
	fault      error
	faultAt    time.Time
	pauses     wait.Backoff
	probeAt    time.Time
	probeBytes int
}

// period is a time in which the bucket works. Its context ends with it.
type period struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// New returns a service that makes no request until somebody calls Works, except to look for old packs.
func New(o Options) *Service {
	o.BudgetBytes = min(cmp.Or(o.BudgetBytes, defaultBudgetBytes), defaultBudgetBytes)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	s := &Service{o: o, wanted: make(chan struct{}, 1), pauses: wait.Backoff{Min: minPause, Max: maxPause}, probeBytes: minProbeBytes}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

// Start begins the background work.
func (s *Service) Start() {
	s.running.Go(s.probeOnDemand)
	if s.o.Keep != nil {
		go s.sweep() // Close does not wait for it, because a hung directory ignores its context
	}
}

// Close ends all requests. It does not wait for a store that ignores that.
func (s *Service) Close() {
	s.cancel()
	s.running.Wait()
}

// Works reports whether replication may use the bucket. If not, the service tries to change that.
func (s *Service) Works() bool {
	if s.period.Load() != nil {
		return true
	}
	select {
	case s.wanted <- struct{}{}:
	default:
	}
	return false
}

// Requests returns how many PUTs and GETs the service has sent.
func (s *Service) Requests() (puts, gets int64) { return s.puts.Load(), s.gets.Load() }

// Fault returns the last failure, if it is recent.
func (s *Service) Fault() (strayreport.PackFault, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.hasRecentFault() {
		return strayreport.PackFault{}, false
	}
	return strayreport.PackFault{Cause: s.fault.Error(), Resumed: s.period.Load() != nil}, true
}

func (s *Service) hasRecentFault() bool { return s.fault != nil && time.Since(s.faultAt) < remembered }

// fail ends a period, unless it has ended already. sizeBytes is the size of the request that has failed.
func (s *Service) fail(p *period, err error, sizeBytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p == nil || p.ctx.Err() != nil {
		return
	}
	s.period.Store(nil)
	p.cancel()
	if !s.hasRecentFault() {
		s.pauses.Reset()
	}
	s.probeBytes = min(max(sizeBytes, minProbeBytes), s.MaxPackBytes())
	s.noteFault(err, s.pauses.Next(), true)
}

// noteFault logs only the first of a run of failed probes. The caller holds mu.
func (s *Service) noteFault(err error, pause time.Duration, isNews bool) {
	if isNews || !s.hasRecentFault() {
		s.o.Logger.Warn("replication through the bucket has failed; replicating directly until the bucket works", "error", err)
	}
	s.fault, s.faultAt, s.probeAt = err, time.Now(), time.Now().Add(pause)
}

func (s *Service) probeOnDemand() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.wanted:
		}
		s.mu.Lock()
		works, at, sizeBytes := s.period.Load() != nil, s.probeAt, s.probeBytes
		s.mu.Unlock()
		if !works && wait.Sleep(s.ctx, time.Until(at)) == nil {
			s.noteProbe(s.probe(sizeBytes))
		}
	}
}

func (s *Service) noteProbe(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil:
	case err != nil:
		s.noteFault(err, probeEvery, false)
	default:
		p := &period{}
		p.ctx, p.cancel = context.WithCancel(s.ctx)
		s.period.Store(p)
		s.o.Logger.Info("replicating through the bucket")
	}
}
