package txnservice

import (
	"context"
	"crypto/rand"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/groupservice"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/runtime"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/txn"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/node/storage/log"
	"github.com/tidemark-io/tidemark/internal/node/storage/logdir"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var data = types.TopicPartition{Topic: "t"}

// node is a broker without a network, in virtual time. Each of its topics has one partition.
type node struct {
	*Service
	t      *testing.T
	groups *groupservice.Service
	logs   *log.Manager

	lastID atomic.Int64
	noIDs  atomic.Bool
}

func (n *node) TryNext() (int64, bool) { return n.lastID.Add(1), !n.noIDs.Load() }

func (n *node) Next(context.Context) (int64, error) {
	for n.noIDs.Load() {
		time.Sleep(time.Second)
	}
	return n.lastID.Add(1), nil
}

func onNode(t *testing.T, test func(n *node)) {
	synctest.Test(t, func(t *testing.T) {
		n, fs, cfg := &node{t: t}, vfs.NewMem(), config.Defaults()
		d := image.NewDelta(image.Empty())
		for i, name := range []string{data.Topic, types.ConsumerOffsetsTopic, types.TransactionStateTopic} {
			id, one := types.UUID{byte(i + 1)}, []int32{1}
			n.must(d.Replay(&recordschema.TopicRecord{Name: name, TopicID: id}, 0))
			n.must(d.Replay(&recordschema.PartitionRecord{TopicID: id, Replicas: one, ISR: one, Leader: 1, Directories: []types.UUID{types.UnassignedDir}}, 0))
		}
		im := d.Apply(0, 1)
		m := replica.New(replica.Options{NodeID: 1, Config: cfg.Replica, TopicConfig: func(*image.Image, string) config.TopicConfig { return config.DefaultTopicConfig() }})
		set, err := logdir.OpenAll(logdir.Options{FS: fs, Paths: []string{"/d"}, NodeID: 1, ClusterID: "c", Format: true, Random: rand.Reader})
		n.must(err)
		n.logs, err = log.OpenManager(log.ManagerOptions{FS: fs, Dirs: set.Dirs, OnDurable: m.OnDurable, OnDirOffline: m.OnDirOffline, Config: cfg.Log, Defaults: config.DefaultTopicConfig()})
		n.must(err)
		n.groups = groupservice.New(groupservice.Options{Log: m, Group: group.NewConfig(cfg), Partitions: func() int { return 1 }})
		n.Service = New(Options{
			NodeID: 1, Config: cfg.Transactions, Replicas: m, Groups: n.groups, Image: func() *image.Image { return im }, ProducerIDs: n, Logger: slog.New(slog.DiscardHandler),
		})
		defer func() {
			n.Close()
			n.groups.Close()
			m.Close()
			_, err := n.logs.Close(true)
			n.must(err)
		}()
		m.SetLeadership(n.groups, n.Leadership())
		m.Start(n.logs)
		n.groups.OnMetadata(d, im)
		m.ApplyDelta(d, im)
		synctest.Wait()
		test(n)
	})
}

func (n *node) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func want[T comparable](n *node, what string, got, want T) {
	n.t.Helper()
	if got != want {
		n.t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func (n *node) init() record.Producer {
	n.t.Helper()
	g := n.Init(n.t.Context(), "id", 600_000, record.NoProducer)
	want(n, "init", g.Code, kerrors.None)
	return g.Producer
}

func (n *node) end(p record.Producer, commit bool, version int16) record.Producer {
	n.t.Helper()
	g := n.End(n.t.Context(), txn.Ending{ID: "id", Producer: p, Commit: commit, Version: version})
	want(n, "end", g.Code, kerrors.None)
	return g.Producer
}

func (n *node) admit(tp types.TopicPartition, p record.Producer, d Dialect) (a replica.Admission) {
	n.Admit(n.t.Context(), "id", p, d, []Write{{TP: tp, Admission: &a}})
	return a
}

// produce writes the first record of p.
func (n *node) produce(p record.Producer, a replica.Admission) kerrors.Code {
	b := record.NewBuilder(record.BuilderOptions{HasProducer: true, Transactional: true, ProducerID: p.ID, ProducerEpoch: p.Epoch})
	b.Append(time.Now().UnixMilli(), nil, nil)
	batch, err := b.Build()
	n.must(err)
	done := make(chan error, 1)
	n.opts.Replicas.Produce(&replica.ProduceInput{Acks: -1, Version: 12, Partitions: []replica.ProducePartition{
		{TP: types.TopicIDPartition{Topic: data.Topic}, Records: batch, Admission: a},
	}}, func(r []replica.ProduceResult) { done <- r[0].Err })
	return kerrors.CodeOf(<-done)
}

func (n *node) mark(tp types.TopicPartition, leaderEpoch int32, m record.Marker) kerrors.Code {
	done := make(chan kerrors.Code, 1)
	n.writeMarker(replica.MarkerAppend{TP: tp, LeaderEpoch: leaderEpoch, Marker: m}, func(c kerrors.Code) { done <- c })
	return <-done
}

// settle lets the markers that are under way arrive.
func settle() { time.Sleep(time.Second) }

func (n *node) isStable() bool {
	settle()
	l, _ := n.logs.Get(data)
	return l.LastStableOffset() == l.LogEndOffset()
}

func commitRequest(group string, offset int64) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.Topics = group, []kmsg.OffsetCommitRequestTopic{{Topic: data.Topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
	return req
}

func (n *node) commitIn(p record.Producer, req *kmsg.OffsetCommitRequest) kerrors.Code {
	resp := n.groups.CommitInTransaction(n.t.Context(), req, func(tp types.TopicPartition) (runtime.Transaction, error) {
		a := n.admit(tp, p, Implicit)
		return runtime.Transaction{Producer: p, Guard: a.Guard}, a.Err
	})
	return kerrors.Code(resp.Topics[0].Partitions[0].ErrorCode)
}

// stableOffset returns -1 while a transaction may change the offset.
func (n *node) stableOffset(group string) int64 {
	settle()
	req := kmsg.NewOffsetFetchRequestGroup()
	req.Group, req.Topics = group, []kmsg.OffsetFetchRequestGroupTopic{{Topic: data.Topic, Partitions: []int32{0}}}
	return n.groups.Fetch(n.t.Context(), &req, true).Topics[0].Partitions[0].Offset
}
