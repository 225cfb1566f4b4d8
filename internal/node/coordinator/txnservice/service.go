package txnservice

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/memory"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// writeTimeout is how long a request waits for the commit of a record.
const writeTimeout = 5 * time.Second

// ProducerIDs gives out unique producer ids.
type ProducerIDs interface {
	// Next may wait for the controller.
	Next(ctx context.Context) (int64, error)
	// TryNext returns false instead of waiting.
	TryNext() (int64, bool)
}

// MarkerWriter writes markers to partitions that this broker leads.
type MarkerWriter interface {
	WriteMarker(in replica.MarkerAppend, done func(error))
}

// Options of New.
type Options struct {
	NodeID   int32
	Config   config.TransactionsConfig
	Replicas *replica.Manager
	// Groups writes the markers of __consumer_offsets.
	Groups      MarkerWriter
	Image       func() *image.Image
	ProducerIDs ProducerIDs
	// Send makes one attempt to get an answer from another broker, within a limited time.
	Send func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)
	// Expiry is that of txn.Env.
	Expiry coordinator.Expiry
	// InDoubt is that of runtime.Options.
	InDoubt func(tp types.TopicPartition) bool
	// Memory is the node's budget. Default: no limit.
	Memory *memory.Budget
	Logger *slog.Logger
}

// Service is safe for concurrent use.
type Service struct {
	opts    Options
	runtime *runtime.Runtime[*txn.Shard]

	stopping context.Context
	halt     context.CancelFunc
	watching sync.WaitGroup

	committed, aborted, timedOut, torn, rescued atomic.Int64
	hanging                                     atomic.Pointer[[]replica.OpenTransaction]
}

// New returns a running service. It coordinates the partitions that Leadership is told of.
func New(o Options) *Service {
	s := &Service{opts: o}
	s.stopping, s.halt = context.WithCancel(context.Background())
	s.hanging.Store(new([]replica.OpenTransaction))
	s.runtime = runtime.New(runtime.Options[*txn.Shard]{
		Topic: types.TransactionStateTopic, Log: o.Replicas, WriteTimeout: writeTimeout, LoadBufferBytes: o.Config.LoadBufferSize, Logger: o.Logger,
		InDoubt: o.InDoubt, Proof: txn.Proof(), Memory: o.Memory, MemoryUse: memory.TransactionalIDs, Sizes: (*txn.Shard).Sizes,
		NewShard: func(tp types.TopicPartition, epoch int32) *txn.Shard {
			return txn.NewShard(txn.Env{
				Config: o.Config, Epoch: epoch, Image: o.Image, NewProducerID: o.ProducerIDs.TryNext, Observe: s.observe,
				Send: func(d txn.Dispatch) { go s.dispatch(tp, d) }, Expiry: o.Expiry,
			})
		},
	})
	s.watching.Go(s.watchHanging)
	return s
}

// Leadership returns the listener to register with the replica manager.
func (s *Service) Leadership() replica.LeadershipListener { return s.runtime }

// Close drops the shards and gives up all requests to other brokers.
func (s *Service) Close() {
	s.halt()
	s.runtime.Close()
	s.watching.Wait()
}

// Expire has all loaded shards look for expired ids now.
func (s *Service) Expire() {
	for _, tp := range s.runtime.Active() {
		runtime.Write(s.runtime, tp, func(sh *txn.Shard) (coordinator.Result[struct{}], error) {
			sh.ExpireNow(s.runtime.Now())
			return coordinator.Result[struct{}]{}, nil
		}, func(struct{}, error) {})
	}
}

// shardOf returns the partition of __transaction_state that holds an id, and its leader.
func (s *Service) shardOf(id string) (tp types.TopicPartition, leader int32, err error) {
	if id == "" {
		return tp, -1, kerrors.InvalidRequest
	}
	tp, leader, ok := runtime.ShardFor(s.opts.Image(), types.TransactionStateTopic, id)
	if !ok {
		return tp, -1, kerrors.NotCoordinator
	}
	return tp, leader, nil
}

// operation is a request as a shard runs it.
type operation[T any] func(*txn.Shard, coordinator.Now) coordinator.Result[T]

var errDeferred = errors.New("the request waits for the end of the last transaction")

// submit runs op on the shard of an id and calls done once. If the id's last transaction is
// still ending, op first waits a moment for that (txn.Shard.Defer).
func submit[T any](s *Service, id string, op operation[T], done func(T, error)) {
	tp, _, err := s.shardOf(id)
	if err != nil {
		var none T
		done(none, err)
		return
	}
	run := func(sh *txn.Shard) (coordinator.Result[T], error) { return op(sh, s.runtime.Now()), nil }
	runtime.Write(s.runtime, tp, func(sh *txn.Shard) (coordinator.Result[T], error) {
		if sh.Defer(s.runtime.Now(), id, func() { runtime.Write(s.runtime, tp, run, done) }) {
			return coordinator.Result[T]{}, errDeferred
		}
		return run(sh)
	}, func(v T, err error) {
		if !errors.Is(err, errDeferred) {
			done(v, err)
		}
	})
}

// unavailable returns the code for a request that its shard could not answer. Clients try
// again after each of these, and most other codes would end the producer.
func unavailable(err error) kerrors.Code {
	switch code := kerrors.CodeOf(err); code {
	case kerrors.NotCoordinator, kerrors.CoordinatorLoadInProgress, kerrors.InvalidRequest:
		return code
	}
	return kerrors.CoordinatorNotAvailable
}

// call sends a request to a broker. If that is this one, it passes the request to serve.
func call[Q kmsg.Request, R kmsg.Response](ctx context.Context, s *Service, broker int32, req Q, serve func(Q, func(R))) (resp R, err error) {
	if broker == s.opts.NodeID {
		req.SetVersion(req.MaxVersion())
		return runtime.Await(ctx, func(done func(R, error)) { serve(req, func(r R) { done(r, nil) }) })
	}
	r, err := s.opts.Send(ctx, broker, req)
	if err != nil {
		return resp, kerrors.Wrap(kerrors.NetworkException, err, "broker %d does not answer", broker)
	}
	return r.(R), nil
}

func (s *Service) observe(e txn.Event) {
	log := func(level slog.Level, what string, more ...any) {
		s.opts.Logger.With("transactional.id", e.ID, "producer", e.Producer.ID, "epoch", e.Producer.Epoch).Log(s.stopping, level, what, more...)
	}
	switch e.Kind {
	case txn.Committed:
		s.committed.Add(1)
	case txn.Aborted:
		s.aborted.Add(1)
	case txn.TimedOut:
		s.timedOut.Add(1)
		log(slog.LevelInfo, "aborted a transaction that its producer did not end within transaction.timeout.ms")
	case txn.CutByRestore:
		log(slog.LevelInfo, "aborted a transaction that was open at the restore point")
	case txn.MarkerRefused:
		log(slog.LevelWarn, "a partition refuses the marker of a transaction; if another broker has not taken over as coordinator, run tidemark txn list",
			"partition", e.Partition.String(), "answer", e.Code.Name())
	case txn.MarkerOverdue:
		log(slog.LevelWarn, "a transaction cannot end, and its producer waits, until this partition has a leader and enough in-sync replicas",
			"partition", e.Partition.String(), "answer", e.Code.Name())
	}
}

// Stats counts what has happened since the start.
type Stats struct {
	Committed, Aborted, TimedOut int64 // as coordinator
	Torn, Rescued                int64 // as leader
	// Hanging is what the last look at the partitions has found.
	Hanging []replica.OpenTransaction
}

// Stats returns the current counts.
func (s *Service) Stats() Stats {
	return Stats{s.committed.Load(), s.aborted.Load(), s.timedOut.Load(), s.torn.Load(), s.rescued.Load(), *s.hanging.Load()}
}

// countdown calls then when all parts of a request are done. It begins with one part, which the
// caller ends when it has started the others.
type countdown struct {
	more atomic.Int64
	then func()
}

func (c *countdown) add() { c.more.Add(1) }

func (c *countdown) done() {
	if c.more.Add(-1) < 0 {
		c.then()
	}
}
