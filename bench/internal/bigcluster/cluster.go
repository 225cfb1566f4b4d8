package bigcluster

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/loader"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorum"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	racks         = 3   // and replicas
	perTopic      = 100 // partitions
	perRequest    = 50  // topics
	heartbeatTime = 250 * time.Millisecond
	pollTime      = 20 * time.Millisecond
	// lifetime ends a cluster in which something hangs.
	lifetime = 10 * time.Minute
)

// Cluster is a controller and its brokers.
type Cluster struct {
	ctx  context.Context // ends with the first error, which is its cause
	fail context.CancelCauseFunc

	core      controller.Options
	node      *quorum.Node
	loader    *loader.Loader
	snapshots *loader.SnapshotGenerator
	shell     *quorumcontroller.Shell

	silent  []atomic.Bool // by broker
	slowest atomic.Int64  // the longest time that a heartbeat took
	brokers sync.WaitGroup
}

// Start returns a cluster with so many brokers and partitions. Its metadata log is in dir. Call Close in the end.
func Start(dir string, brokers, partitions int) (*Cluster, error) {
	c := &Cluster{silent: make([]atomic.Bool, brokers)}
	c.ctx, c.fail = context.WithCancelCause(context.Background())
	if err := c.open(dir); err != nil {
		return nil, err
	}
	timer := time.AfterFunc(lifetime, func() { c.fail(fmt.Errorf("not done after %v", lifetime)) })
	context.AfterFunc(c.ctx, func() { timer.Stop() })
	c.await(func() bool { _, active := c.shell.Active(); return active })
	for id := range int32(brokers) {
		epoch := c.register(id)
		c.brokers.Go(func() { c.beat(id, epoch) })
	}
	c.await(func() bool { return len(fenced(c.loader.Image())) == 0 && c.loader.Image().Cluster.Len() == brokers })
	for topic := 0; topic*perTopic < partitions; topic += perRequest {
		c.create(topic, min(perRequest, partitions/perTopic-topic))
	}
	c.await(func() bool { return c.loader.Image().Topics.PartitionCount() == partitions })
	if err := context.Cause(c.ctx); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (c *Cluster) open(dir string) (err error) {
	const self = 1000
	defaults, voter := config.Defaults(), quorum.Voter{NodeID: self, DirectoryID: newID()}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := quorum.Format(vfs.OS(), dir, quorum.FormatOptions{Voters: []quorum.Voter{voter}}); err != nil {
		return err
	}
	c.node, err = quorum.Open(quorum.Options{FS: vfs.OS(), Dir: dir, NodeID: self, DirectoryID: voter.DirectoryID, Config: defaults.Quorum, OnFatal: c.fail})
	if err != nil {
		return err
	}
	c.core = controller.Options{Node: config.Node{NodeID: self}, Config: defaults.Controller}
	c.loader = loader.New(loader.Options{OnError: c.fail})
	c.snapshots = loader.NewSnapshotGenerator(loader.GeneratorOptions{Log: c.node, Config: defaults.Snapshots})
	c.shell = quorumcontroller.New(quorumcontroller.Options{
		Log: c.node, AwaitImage: c.loader.AwaitApplied, Core: c.core, OnFatal: c.fail,
		Bootstrap: controller.BootstrapRecords(controller.BootstrapInput{MinISR: 2}),
	})
	c.loader.Start(c.snapshots)
	c.shell.Start()
	c.node.Start(c.loader, c.shell)
	return nil
}

// Close ends the brokers and the controller.
func (c *Cluster) Close() {
	c.fail(nil)
	c.brokers.Wait()
	c.shell.Close()
	c.loader.Close()
	c.snapshots.Wait()
	_ = c.node.Close() // nobody reads its files again
}

func newID() (id types.UUID) {
	_, _ = rand.Read(id[:]) // it never fails
	return id
}

func (c *Cluster) await(done func() bool) {
	for c.ctx.Err() == nil && !done() {
		time.Sleep(pollTime)
	}
}

// submit runs a command. It returns false if the cluster has failed.
func submit[T any](c *Cluster, do func(*controller.Core, quorumcontroller.Input) controller.Result[T]) (T, bool) {
	response, err := quorumcontroller.Submit(c.ctx, c.shell, "a command", do)
	if err != nil {
		c.fail(err)
	}
	return response, err == nil
}

func (c *Cluster) check(what string, code int16) {
	if code != 0 {
		c.fail(fmt.Errorf("%s: %w", what, kerrors.Code(code)))
	}
}

func (c *Cluster) register(id int32) (epoch int64) {
	req := kmsg.NewPtrBrokerRegistrationRequest()
	req.BrokerID, req.IncarnationID, req.LogDirs, req.Rack = id, newID(), [][16]byte{newID()}, new(fmt.Sprint(id%racks))
	for name, r := range controller.SupportedFeatures() {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: name, MinSupportedVersion: r.Min, MaxSupportedVersion: r.Max})
	}
	resp, ok := submit(c, func(core *controller.Core, in quorumcontroller.Input) controller.Result[*kmsg.BrokerRegistrationResponse] {
		return core.RegisterBroker(controller.RegisterBrokerInput{NowMs: in.NowMs, Req: req, NextOffset: in.NextOffset})
	})
	if !ok {
		return -1
	}
	c.check("register a broker", resp.ErrorCode)
	return resp.BrokerEpoch
}

// beat sends the heartbeats of a broker until it is to be silent. The brokers take turns, so that the
// controller is never long without one.
func (c *Cluster) beat(id int32, epoch int64) {
	time.Sleep(heartbeatTime * time.Duration(id) / time.Duration(len(c.silent)))
	for tick := time.Tick(heartbeatTime); !c.silent[id].Load(); <-tick {
		req := kmsg.NewPtrBrokerHeartbeatRequest()
		req.BrokerID, req.BrokerEpoch, req.CurrentMetadataOffset = id, epoch, c.loader.Image().Offset
		apis.HeartbeatInterval.Set(&req.UnknownTags, heartbeatTime.Milliseconds())
		sent := time.Now()
		resp, ok := submit(c, func(core *controller.Core, in quorumcontroller.Input) controller.Result[*kmsg.BrokerHeartbeatResponse] {
			return core.BrokerHeartbeat(controller.BrokerHeartbeatInput{NowMs: in.NowMs, Req: req, NextOffset: in.NextOffset, CommittedOffset: in.CommittedOffset})
		})
		if !ok {
			return
		}
		c.check("a heartbeat", resp.ErrorCode)
		for took, seen := int64(time.Since(sent)), c.slowest.Load(); took > seen && !c.slowest.CompareAndSwap(seen, took); {
			seen = c.slowest.Load()
		}
	}
}

func (c *Cluster) create(first, topics int) {
	req := kmsg.NewPtrCreateTopicsRequest()
	for i := range topics {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: fmt.Sprint("topic-", first+i), NumPartitions: perTopic, ReplicationFactor: racks})
	}
	resp, ok := submit(c, func(core *controller.Core, _ quorumcontroller.Input) controller.Result[*kmsg.CreateTopicsResponse] {
		return core.CreateTopics(controller.CreateTopicsInput{Req: req, NewID: newID, Random: uint64(first)})
	})
	if ok {
		for _, t := range resp.Topics {
			c.check("create "+t.Topic, t.ErrorCode)
		}
	}
}

// Rack returns the brokers of one rack.
func (c *Cluster) Rack() (ids []int32) {
	for id := 0; id < len(c.silent); id += racks {
		ids = append(ids, int32(id))
	}
	return ids
}

// TakeOver returns how long a controller that was just elected needs before it runs the first command.
func (c *Cluster) TakeOver() time.Duration {
	began := time.Now()
	controller.New(c.loader.Image(), c.core, 0)
	return time.Since(began)
}

// Fencing is how the controller has dealt with silent brokers.
type Fencing struct {
	// Took is the time from the silence until the last change was committed.
	Took time.Duration
	// SlowestHeartbeat is the longest that another broker waited for an answer meanwhile.
	SlowestHeartbeat time.Duration
}

// Silence ends the heartbeats of some brokers, and waits until they are out of all ISRs. It fails if any other
// broker is fenced, or a partition has no leader.
func (c *Cluster) Silence(brokers []int32) (Fencing, error) {
	want := slices.Sorted(slices.Values(slices.Concat(fenced(c.loader.Image()), brokers)))
	c.slowest.Store(0)
	began := time.Now()
	for _, id := range brokers {
		c.silent[id].Store(true)
	}
	c.await(func() bool { return len(fenced(c.loader.Image())) >= len(want) })
	var last int64
	c.await(func() bool {
		sweeping, _ := submit(c, func(core *controller.Core, in quorumcontroller.Input) controller.Result[bool] {
			last = in.NextOffset - 1
			return controller.Result[bool]{Response: core.Sweeping()}
		})
		return !sweeping
	})
	if err := context.Cause(c.ctx); err != nil {
		return Fencing{}, err
	}
	f := Fencing{Took: time.Since(began)}
	im, err := c.loader.AwaitApplied(c.ctx, last)
	if f.SlowestHeartbeat = time.Duration(c.slowest.Load()); err != nil {
		return f, cmp.Or(context.Cause(c.ctx), err)
	}
	return f, checkFenced(im, want)
}

func fenced(im *image.Image) (ids []int32) {
	for b := range im.Cluster.All() {
		if b.Fenced {
			ids = append(ids, b.ID)
		}
	}
	return ids
}

func checkFenced(im *image.Image, want []int32) error {
	if got := fenced(im); !slices.Equal(got, want) {
		return fmt.Errorf("brokers %v are fenced, and %v are silent", got, want)
	}
	for t := range im.Topics.All() {
		for i, p := range t.Partitions {
			if p.Leader < 0 || slices.ContainsFunc(p.ISR, func(id int32) bool { return slices.Contains(want, id) }) {
				return fmt.Errorf("%s-%d has leader %d and ISR %v", t.Name, i, p.Leader, p.ISR)
			}
		}
	}
	return nil
}
