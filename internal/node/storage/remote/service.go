package remote

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
)

// ErrLoading means that the answer is on its way from the store.
var ErrLoading = errors.New("it is being loaded from tiered storage")

// ErrNoStore is the error of all requests on a broker without a bucket.
var ErrNoStore = errors.New("remote.log.storage.url is not set on this broker")

const (
	// patience is for how long reads may fail before their readers are told.
	patience = 30 * time.Second
	// closeTimeout bounds the wait for requests at a stop. One to a directory cannot be cancelled.
	closeTimeout = 3 * time.Second
)

// Options configure a Service.
type Options struct {
	Store     objstore.Store
	ClusterID string
	Config    config.RemoteConfig
	Logger    *slog.Logger
}

// Service is the tiered storage of a broker. It has no goroutine until a partition is opened, or its Remover started.
type Service struct {
	store     objstore.Store
	clusterID string
	logger    *slog.Logger
	cfg       atomic.Pointer[config.RemoteConfig]

	copiers, readers limiter
	cache            cache

	uploadedBytes, downloadedBytes atomic.Int64

	ctx  context.Context // ends with Close
	stop context.CancelFunc

	mu         sync.Mutex // guards partitions, and the start of goroutines
	partitions map[*Partition]bool
	running    sync.WaitGroup
}

// New returns a service without partitions.
func New(o Options) *Service {
	s := &Service{store: o.Store, clusterID: o.ClusterID, logger: o.Logger, partitions: map[*Partition]bool{}}
	if s.logger == nil {
		s.logger = slog.New(slog.DiscardHandler)
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.cache.s = s
	s.cache.entries = map[cacheKey]*entry{}
	s.Reconfigure(o.Config)
	return s
}

// Reconfigure applies the settings that can change at run time.
func (s *Service) Reconfigure(cfg config.RemoteConfig) {
	s.cfg.Store(&cfg)
	s.copiers.set(cfg.CopierThreads, cfg.CopyRate)
	s.readers.set(cfg.ReaderThreads, cfg.FetchRate)
}

// Config returns the settings in force.
func (s *Service) Config() *config.RemoteConfig { return s.cfg.Load() }

// Partitions returns those that are open.
func (s *Service) Partitions() (all []*Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.partitions {
		all = append(all, p)
	}
	return all
}

// Stats are the figures of a service since its start.
type Stats struct {
	UploadedBytes   int64
	DownloadedBytes int64
	CacheBytes      int64
}

// Stats returns them.
func (s *Service) Stats() Stats {
	return Stats{UploadedBytes: s.uploadedBytes.Load(), DownloadedBytes: s.downloadedBytes.Load(), CacheBytes: s.cache.size()}
}

// spawn runs work on a goroutine of its own, unless the service is closed.
func (s *Service) spawn(work func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() == nil {
		s.running.Go(work)
	}
}

// Cancel cancels all requests to the store, and does not wait.
func (s *Service) Cancel() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stop()
}

// Close is like Cancel, but waits for the goroutines.
func (s *Service) Close() {
	s.Cancel()
	ended := make(chan struct{})
	go func() {
		s.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
		s.cache.dropIdle(time.Time{})
	case <-time.After(closeTimeout):
		s.logger.Warn("a request to the bucket hangs; stopping all the same")
	}
}
