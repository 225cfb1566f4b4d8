package mirrorfetch

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirror"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// budgetBytes is shared out among the fetchers of a broker, within the next two limits.
	budgetBytes      = 16 << 20
	minResponseBytes = 256 << 10
	maxResponseBytes = 4 << 20
)

// Client reaches the brokers of a source. One goroutine uses it.
type Client interface {
	// Bootstrap returns the addresses in the client file.
	Bootstrap() []string
	// Request makes one attempt to get the response of a broker. It fails if the broker stays silent for some seconds.
	// connected means that it had to open a connection.
	Request(ctx context.Context, address string, req kmsg.Request) (resp kmsg.Response, connected bool, err error)
	// Link says what an error of Request means.
	Link(err error) mirroring.Link
	Close()
}

// Open reads a client file, and returns a client that has no connection yet.
type Open func(path string) (Client, error)

// Options configure New.
type Options struct {
	Replicas *replica.Manager
	Config   config.MirrorsConfig
	// Open is nil in a program that cannot copy.
	Open   Open
	Logger *slog.Logger
}

// Service runs the copies of one broker. It is safe for concurrent use.
type Service struct {
	opts    Options
	started time.Time
	stop    context.CancelFunc
	running sync.WaitGroup
	// fetchers counts those that share the budget.
	fetchers atomic.Int64

	mu        sync.Mutex
	tasks     map[replica.Mirror]*task
	links     map[string]*link // by source
	copied    map[string]int64 // bytes, by source
	throttle  partition.Throttle
	throttled bool
	held      bool // restore.hold
}

// New returns a service that follows the mirrors of o.Replicas until Close.
func New(o Options) *Service {
	s := &Service{
		opts: o, started: time.Now(), tasks: map[replica.Mirror]*task{}, links: map[string]*link{}, copied: map[string]int64{},
	}
	s.Reconfigure(o.Config)
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-o.Replicas.MirrorsChanged():
				s.follow(ctx)
			}
		}
	})
	return s
}

// Close returns when nothing is appended any more.
func (s *Service) Close() {
	s.stop()
	s.running.Wait()
}

// Reconfigure applies mirror.rate.
func (s *Service) Reconfigure(c config.MirrorsConfig) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.throttled = c.Throttled()
	s.throttle.SetRate(s.nowMs(), c.Rate)
}

// SetHeld stops all copies, or lets them go on.
func (s *Service) SetHeld(held bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = held
}

// open reads the client file of a source.
func (s *Service) open(source string) (Client, error) {
	o := &s.opts
	if o.Config.SourcesDir == "" || o.Open == nil {
		return nil, errors.New("this broker has no " + mirroring.SourcesDirSetting)
	}
	if err := mirroring.CheckSourceName(source); err != nil { // it becomes part of a path
		return nil, errors.New("the name of the source " + err.Error())
	}
	return o.Open(filepath.Join(o.Config.SourcesDir, mirroring.ClientFile(source)))
}

// CheckSource returns why this broker cannot use the client file of a source, or nil. It does not connect.
func (s *Service) CheckSource(source string) error {
	client, err := s.open(source)
	if err == nil {
		client.Close()
	}
	return err
}

func (s *Service) nowMs() int64 { return time.Since(s.started).Milliseconds() }

// follow gives each mirror that copies a task, and ends the others. A mirror that is stopped keeps its ended task, for
// what that has seen.
func (s *Service) follow(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := s.tasks
	s.tasks = make(map[replica.Mirror]*task, len(before))
	added := map[string][]*task{}
	inUse := map[string]bool{}
	for _, m := range s.opts.Replicas.Mirrors() {
		t := before[m]
		local, err := m.Local()
		if err == nil && local.State.Copies() {
			if t == nil || t.ended.Load() {
				t = &task{Mirror: m, s: s, core: mirror.New()}
				added[m.Source] = append(added[m.Source], t)
			}
			inUse[m.Source] = true
			delete(before, m)
		}
		if t != nil {
			s.tasks[m] = t
		}
	}
	for _, t := range before {
		t.ended.Store(true)
	}
	for source, tasks := range added {
		if s.links[source] == nil {
			s.links[source] = s.startLink(ctx, source)
		}
		s.links[source].add(tasks)
	}
	for source, l := range s.links {
		if !inUse[source] {
			l.stop()
			delete(s.links, source)
		}
	}
}

// allowance returns how many bytes the next response may have. If that is 0, mirror.rate or restore.hold asks for a pause.
func (s *Service) allowance() (bytes int, pause time.Duration) {
	share := int(min(max(budgetBytes/max(s.fetchers.Load(), 1), minResponseBytes), maxResponseBytes))
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.held {
		return 0, time.Second
	}
	if !s.throttled {
		return share, 0
	}
	bytes, holdMs := s.throttle.Allow(s.nowMs(), 0)
	return min(bytes, share), time.Duration(holdMs) * time.Millisecond
}

// pay counts the records of a response.
func (s *Service) pay(source string, bytes int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copied[source] += bytes
	if s.throttled {
		s.throttle.Pay(s.nowMs(), bytes)
	}
}

// FetchedBytes returns how many bytes of records each source has sent since the start.
func (s *Service) FetchedBytes() map[string]int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.copied)
}

// Report tells how the copy of a partition goes. It returns false unless this broker leads the partition.
func (s *Service) Report(tp types.TopicPartition) (mirroring.Report, bool) {
	m, r, leads := s.opts.Replicas.MirrorReport(tp)
	s.mu.Lock()
	t, held := s.tasks[m], s.held
	s.mu.Unlock()
	if t != nil && (!t.ended.Load() || !r.State.Copies()) {
		t.describe(&r)
	}
	if held && r.State.Copies() {
		r.Link = mirroring.LinkBlocked
		r.Detail = backupreport.HoldSetting + " is set"
	}
	return r, leads
}

// Reports returns the reports on all partitions of mirrors that this broker leads.
func (s *Service) Reports() map[types.TopicPartition]mirroring.Report {
	all := map[types.TopicPartition]mirroring.Report{}
	for _, m := range s.opts.Replicas.Mirrors() {
		if r, leads := s.Report(m.TP()); leads && r.State != "" {
			all[m.TP()] = r
		}
	}
	return all
}

// sleep waits until the time has passed, wake has a value or ctx ends. wake may be nil.
func sleep(ctx context.Context, d time.Duration, wake <-chan struct{}) {
	if d <= 0 {
		return
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
