package replica

import (
	"context"
	"log/slog"
	"math"
	"runtime"
	"time"

	"github.com/tidemark-io/tidemark/internal/bucket/objstore"
	"github.com/tidemark-io/tidemark/internal/extension/replicahealth"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/brokerlease"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/peer"
	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/replica/transit"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// AlterPartitionSender sends ISR proposals to the active controller. done is called once,
// from any goroutine. AlterPartition must return before that, because its caller may hold
// locks.
type AlterPartitionSender interface {
	AlterPartition(tp types.TopicIDPartition, a partition.AlterPartition, done func(partition.AlterResult))
}

// LeadershipListener learns which partitions of internal topics this broker leads. A
// failed data directory may call OnResigned from another goroutine than the one that
// applies metadata.
type LeadershipListener interface {
	// OnElected is called when this broker leads tp in leaderEpoch. It may be called
	// again with a higher epoch.
	OnElected(tp types.TopicPartition, leaderEpoch int32)
	// OnResigned is called when this broker no longer leads tp, or when the data
	// directory of tp failed.
	OnResigned(tp types.TopicPartition)
}

// Options configure a Manager.
type Options struct {
	NodeID int32
	// Dirs are the data directories that could be opened, including those that fail later.
	// FailedDirs are the paths of the others. Logs may be in them, so the manager does not
	// create a log that may exist there.
	Dirs       []*logdir.Dir
	FailedDirs []string
	// LeftOutDirs are the paths in log.dirs that were empty or missing at the start. They are described as offline.
	LeftOutDirs []string
	// AbsentDirs are the paths of the directories that the node has had, and that log.dirs no longer names.
	AbsentDirs []string
	// MayBeHidden is set if the node may ever have formatted a mount point unasked, over which a disk may yet be mounted.
	MayBeHidden bool
	// PlaceCopy returns the new data directory of a replica whose own is gone, or why it must wait. Default: any directory.
	PlaceCopy func(types.TopicIDPartition) (types.UUID, error)
	// NowMs is the wall clock, for timestamps. Default: the system's.
	NowMs func() int64
	// SteadyMs measures how long followers lag and readers rest. Nobody can set it, and it begins
	// far above 0, which the cores take for long ago. Default: the system's monotonic clock.
	SteadyMs func() int64
	// TopicConfig resolves the configuration of a topic. Required.
	TopicConfig func(im *image.Image, topic string) config.TopicConfig
	Config      config.ReplicaConfig
	// Moves has the first rates of the throttles. See SetMoveRates.
	Moves config.MovesConfig
	// Remote is the tiered storage. Its owner closes it before the manager. Default: one without a bucket.
	Remote *remote.Service
	// Transit replicates through the bucket. The manager starts and closes it. Default: one without a bucket.
	Transit *transit.Service
	// Controller receives ISR proposals. It is nil if there are no other replicas.
	Controller AlterPartitionSender
	// Listener is the name of the listener on which followers reach their leaders, and Dial
	// connects to it. BrokerEpoch returns the epoch of this broker's registration. They are
	// needed once another broker leads a partition of this one.
	Listener    string
	Dial        func(ctx context.Context, to peer.Target, clientID string) (*peer.Conn, error)
	BrokerEpoch func() int64
	// Lease returns the state of this broker's lease. Call LeaseRenewed when it may have improved.
	// Default: always steady.
	Lease func() brokerlease.State
	// Leadership has the listeners that follow the partitions of internal topics.
	Leadership []LeadershipListener
	// OnDirFailed is called when a data directory fails, to report it with the broker
	// heartbeat. It may be nil.
	OnDirFailed func(dir types.UUID, err error)
	// SpareBytes returns how much the data directory at a path can take without harm to producers. Default: no limit.
	SpareBytes func(path string) int64
	// Stuck reports whether the disk of a data directory has completed nothing for a second or so. Default: never.
	Stuck func(*logdir.Dir) bool
	// OnLetGo is called when replicas have let go of their clients (replaced.go). Requests that are in an append or a read
	// of theirs may never return. It may be nil.
	OnLetGo func()
	// Health returns this broker's report. It is called for each fetch of a follower. Default: healthy.
	Health func() replicahealth.Report
	// MaxParked bounds the waiting operations of each kind. Default 200000.
	MaxParked int
	// Wakers is the number of goroutines that complete waiting operations. Default: half
	// the processors, but at least two, so that one that reads sizes from a slow disk
	// does not delay acknowledgements.
	Wakers int
	// OnPanic is called after a panic in a waiting operation, which then counts as
	// answered. If nil, the panic ends the process.
	OnPanic func(recovered any)
	Logger  *slog.Logger
}

// steadyStartMs is more than any lag limit that makes sense: about 35 years.
const steadyStartMs = 1 << 40

func (o Options) withDefaults() Options {
	if o.NowMs == nil {
		o.NowMs = func() int64 { return time.Now().UnixMilli() }
	}
	if o.SteadyMs == nil {
		start := time.Now()
		o.SteadyMs = func() int64 { return steadyStartMs + time.Since(start).Milliseconds() }
	}
	if o.Lease == nil {
		o.Lease = func() brokerlease.State { return brokerlease.Steady }
	}
	if o.Remote == nil {
		o.Remote = remote.New(remote.Options{Store: objstore.Failing(remote.ErrNoStore), Config: config.RemoteConfig{TaskIntervalMs: 30_000}})
	}
	if o.Transit == nil {
		o.Transit = transit.New(transit.Options{Store: objstore.Failing(remote.ErrNoStore)})
	}
	if o.SpareBytes == nil {
		o.SpareBytes = func(string) int64 { return math.MaxInt64 }
	}
	if o.Stuck == nil {
		o.Stuck = func(*logdir.Dir) bool { return false }
	}
	if o.OnLetGo == nil {
		o.OnLetGo = func() {}
	}
	if o.Health == nil {
		o.Health = func() replicahealth.Report { return replicahealth.Report{Known: true} }
	}
	if o.PlaceCopy == nil {
		o.PlaceCopy = func(types.TopicIDPartition) (types.UUID, error) { return types.UnassignedDir, nil }
	}
	if o.MaxParked == 0 {
		o.MaxParked = 200_000
	}
	if o.Wakers == 0 {
		o.Wakers = max(2, runtime.GOMAXPROCS(0)/2)
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return o
}
