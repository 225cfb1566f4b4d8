package sharefetch

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/share/sharepartition"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// Store keeps the state of queues. shareservice.Service implements it.
type Store interface {
	Read(ctx context.Context, k types.QueueKey, leaderEpoch int32) (sharestate.State, error)
	Write(ctx context.Context, k types.QueueKey, c sharestate.Change) error
}

// Options of New.
type Options struct {
	Node        config.Node
	MaxSessions int
	Replicas    *replica.Manager
	Store       Store
	Image       func() *image.Image
	// NewestImage waits for an image with all metadata that was committed before the call.
	NewestImage func(ctx context.Context) (*image.Image, error)
	// CreateLetterTopic creates a dead-letter topic, and waits a moment for it.
	CreateLetterTopic func(ctx context.Context, name string)
	// AllowsLetters asks the authorizer before dead letters are written.
	AllowsLetters func(LetterUse) bool
	// Send makes one attempt to get an answer from another broker, within a limited time.
	Send   func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
	Logger *slog.Logger
}

// Manager has the share sessions of a broker, and the queues that they use. It is safe for concurrent use.
type Manager struct {
	opts  Options
	began time.Time

	stopping context.Context
	halt     context.CancelFunc
	work     sync.WaitGroup
	// opened counts the sessions so far.
	opened atomic.Int64

	mu       sync.Mutex
	sessions map[sessionKey]*session
	queues   map[types.QueueKey]*queue
}

// New returns a manager without sessions.
func New(o Options) *Manager {
	m := &Manager{opts: o, began: time.Now(), sessions: map[sessionKey]*session{}, queues: map[types.QueueKey]*queue{}}
	m.stopping, m.halt = context.WithCancel(context.Background())
	return m
}

// Close answers all requests and drops all queues.
func (m *Manager) Close() {
	m.mu.Lock()
	m.halt()
	queues := slices.Collect(maps.Values(m.queues))
	m.mu.Unlock()
	for _, q := range queues {
		q.drop(kerrors.NotLeaderOrFollower)
	}
	m.work.Wait()
}

func (m *Manager) now() sharepartition.Now {
	now := time.Now()
	return sharepartition.Now{WallMs: now.UnixMilli(), TickMs: now.Sub(m.began).Milliseconds() + 1}
}

// Counts returns the number of sessions and of loaded queues.
func (m *Manager) Counts() (sessions, queues int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.sessions), len(m.queues)
}

// The pause between two attempts doubles from firstPause to lastPause.
const firstPause, lastPause = 10 * time.Millisecond, time.Second

// persist calls try until it succeeds, again says that its error is final, or ctx ends.
func persist(ctx context.Context, try func() error, again func(error) bool) error {
	backoff := wait.Backoff{Min: firstPause, Max: lastPause}
	for {
		err := try()
		if err == nil || !again(err) || wait.Sleep(ctx, backoff.Next()) != nil {
			return err
		}
	}
}
