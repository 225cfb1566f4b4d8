package shareservice

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/sharestate"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// sweepInterval is the time between two moves of a shard's log start.
const sweepInterval = 10 * time.Second

// Options of New.
type Options struct {
	NodeID   int32
	Config   config.ShareStateConfig
	Replicas *replica.Manager
	Image    func() *image.Image
	// CreateTopic creates __share_group_state, and waits a moment for it.
	CreateTopic func(ctx context.Context)
	// Send makes one attempt to get an answer from another broker, within a limited time.
	Send func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
	// InDoubt is that of runtime.Options.
	InDoubt func(tp types.TopicPartition) bool
	Logger  *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	opts    Options
	runtime *runtime.Runtime[*sharestate.Shard]

	stopping context.Context
	halt     context.CancelFunc
	sweeping sync.WaitGroup

	mu    sync.Mutex
	lanes map[laneKey]*lane
}

// New returns a running service. It coordinates the partitions that Leadership is told of.
func New(o Options) *Service {
	s := &Service{opts: o, lanes: map[laneKey]*lane{}}
	s.stopping, s.halt = context.WithCancel(context.Background())
	env := sharestate.Env{UpdatesPerSnapshot: o.Config.UpdatesPerSnapshot, Exists: func(k types.PartitionKey) bool {
		_, ok := o.Image().Topics.Partition(k.TopicID, k.Partition)
		return ok
	}, LeaderEpoch: func(k types.PartitionKey) int32 {
		if p, ok := o.Image().Topics.Partition(k.TopicID, k.Partition); ok {
			return p.LeaderEpoch
		}
		return 0
	}}
	s.runtime = runtime.New(runtime.Options[*sharestate.Shard]{
		Topic: types.ShareGroupStateTopic, Log: o.Replicas, WriteTimeout: time.Duration(o.Config.WriteTimeoutMs) * time.Millisecond,
		LingerMs: int(o.Config.AppendLingerMs), LoadBufferBytes: o.Config.LoadBufferSize, Codec: record.Codec(o.Config.Codec),
		InDoubt: o.InDoubt, Proof: sharestate.Proof(), Logger: o.Logger,
		NewShard: func(types.TopicPartition, int32) *sharestate.Shard { return sharestate.NewShard(env) },
	})
	s.sweeping.Go(s.sweepAll)
	return s
}

// Leadership returns the listener to register with the replica manager.
func (s *Service) Leadership() replica.LeadershipListener { return s.runtime }

// Close drops the shards and gives up all requests to other brokers.
func (s *Service) Close() {
	s.halt()
	s.runtime.Close()
	s.sweeping.Wait()
}

// shardOf returns the partition of __share_group_state that holds a queue, and its leader.
func (s *Service) shardOf(k types.QueueKey) (tp types.TopicPartition, leader int32, ok bool) {
	return runtime.ShardFor(s.opts.Image(), types.ShareGroupStateTopic, k.String())
}

// operation is a request as a shard runs it.
type operation func(*sharestate.Shard, coordinator.Now) (sharestate.Outcome, error)

// submit runs op on the shard of a queue, if that is on this broker, and calls done once.
func (s *Service) submit(k types.QueueKey, op operation, done func(sharestate.State, error)) {
	tp, _, ok := s.shardOf(k)
	if !ok {
		done(sharestate.State{}, kerrors.NotCoordinator)
		return
	}
	runtime.Write(s.runtime, tp, func(sh *sharestate.Shard) (sharestate.Outcome, error) {
		out, err := op(sh, s.runtime.Now())
		if len(out.Records) == 0 {
			out.Records = s.runtime.Proof(tp)
		}
		return out, err
	}, done)
}

func (s *Service) sweepAll() {
	tick := time.NewTicker(sweepInterval)
	defer tick.Stop()
	for {
		select {
		case <-s.stopping.Done():
			return
		case <-tick.C:
		}
		for _, tp := range s.runtime.Active() {
			if err := s.sweep(tp); err != nil {
				s.opts.Logger.Debug("old state of share groups was not deleted", "partition", tp.String(), "error", err)
			}
		}
	}
}

// sweep raises the log start of a shard to what it needs now, and writes what lets the next sweep go further.
func (s *Service) sweep(tp types.TopicPartition) error {
	needed, err := runtime.Await(s.stopping, func(done func(int64, error)) {
		runtime.Write(s.runtime, tp, func(sh *sharestate.Shard) (coordinator.Result[int64], error) {
			return coordinator.Result[int64]{Records: sh.Sweep(s.runtime.Now()), NonAtomic: true, Response: sh.Needed()}, nil
		}, done)
	})
	if err != nil {
		return err
	}
	return s.opts.Replicas.TrimCoordinator(tp, needed)
}
