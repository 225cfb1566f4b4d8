package quorum

import (
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// MaxBatchBytes bounds one batch (KafkaRaftClient.MAX_BATCH_SIZE_BYTES).
	MaxBatchBytes = 8 << 20
	// MaxRecordsPerBatch bounds the records of one batch (QuorumController).
	MaxRecordsPerBatch = 10_000
	// maxUncommittedBytes bounds the bytes waiting for a commit. Propose returns ErrBusy
	// beyond it.
	maxUncommittedBytes = 64 << 20
)

// Voter is one member of the quorum: its replica key (KIP-853) and its endpoints.
type Voter struct {
	NodeID      int32
	DirectoryID types.UUID       // zero for a quorum of kraft.version 0
	Endpoints   []types.Endpoint // controller listeners; the security protocol is not stored
}

// Address returns HOST:PORT of the voter's first controller listener, or "" if it has none.
func (v Voter) Address() string {
	if len(v.Endpoints) == 0 {
		return ""
	}
	return net.JoinHostPort(v.Endpoints[0].Host, strconv.Itoa(int(v.Endpoints[0].Port)))
}

// Options configure a Node. FS, Dir and NodeID are required.
type Options struct {
	FS vfs.FS
	// Dir is the metadata log directory (metadata.log.dir). Format creates the log itself
	// in the subdirectory __cluster_metadata-0.
	Dir         string
	NodeID      int32
	DirectoryID types.UUID
	ClusterID   string
	// Endpoints are the addresses at which other nodes reach this node's controller
	// listeners. If its entry in the voter set differs, the leader writes a new Voters
	// record. Nil leaves the recorded ones unchanged.
	Endpoints []types.Endpoint

	// StaticVoters is controller.quorum.voters: the quorum of a log that does not record one
	// (kraft.version 0). Otherwise only their addresses count, like BootstrapServers.
	StaticVoters []Voter
	// Fetcher makes this node an observer, which can never vote. It then also needs a Transport, for snapshots.
	Fetcher Fetcher
	// BootstrapServers are controllers that a node asks for the leader, beside the voters
	// that it knows.
	BootstrapServers []types.Endpoint

	// HasPartitions is set if the node's data directories hold partitions. Then there has been a cluster, even if
	// the metadata log is empty, and this voter helps to found no other.
	HasPartitions bool
	// RecordedEnd is what Node.RecordableEnd has returned in an earlier run, or 0. It is kept outside the log's
	// directory, so it shows if all of that is an old copy.
	RecordedEnd int64
	// StoppedCleanly is set if the last run is known to have closed the log. Then no write was torn.
	StoppedCleanly bool

	Config config.QuorumConfig

	// Transport carries raft messages to the other voters. A quorum of one needs none.
	Transport Transport
	// OnFatal is called once, after the node stopped because of an error such as a failed
	// write or fsync. It runs on the node's goroutine.
	OnFatal func(error)
	// NowMs is the wall clock for timestamps in batches; time.Now by default.
	NowMs func() int64
	// Tick delivers raft's ticks. Nil means a ticker with a tenth of the election
	// timeout. Tests send the ticks themselves.
	Tick <-chan time.Time
	// OnSync, if set, is called after every fsync of the log with its duration and error.
	// An error ends the node.
	OnSync func(took time.Duration, err error)
	Logger *slog.Logger
}

func (o *Options) fillDefaults() error {
	if o.FS == nil || o.Dir == "" {
		return fmt.Errorf("quorum: FS and Dir are required")
	}
	if o.NodeID < 0 {
		return fmt.Errorf("quorum: node id %d is negative", o.NodeID)
	}
	if o.Fetcher != nil && len(o.StaticVoters)+len(o.BootstrapServers) == 0 {
		return fmt.Errorf("quorum: an observer needs the address of a controller")
	}
	if o.NowMs == nil {
		o.NowMs = func() int64 { return time.Now().UnixMilli() }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
	return nil
}
