package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// These are the operator's steps in which a disk is late, or has written pages out of order.

// mountLate starts a node once without one of its disks, and with a cluster id in its environment, as in a
// container. It must neither run nor leave anything below the mount point.
func mountLate(o *operator) *node {
	const refusal = "because a disk that is not mounted"
	n := o.anyNode()
	late := pick(o.random, n.dirs[0], n.metadataDir)
	o.tell("end node %d, start it without %s, and then with it", n.id, late)
	pick(o.random, n.Stop, n.Kill)()
	o.must(os.Rename(late, late+".unmounted"))
	o.must(os.Mkdir(late, 0o755))
	n.Wrap = []string{"env", "TIDEMARK_CLUSTER_ID=" + rig.ClusterID}
	o.must(n.Spawn())
	n.Wrap = nil
	o.await("the node to refuse", func(context.Context) error {
		if written, err := os.ReadDir(late); err != nil || len(written) > 0 {
			o.t.Fatalf("node %d has written %v below the mount point (%v)", n.id, written, err)
		}
		if said := n.Tail(5); n.Running() || !strings.Contains(said, refusal) {
			return fmt.Errorf("it says %s", said)
		}
		return nil
	})
	o.must(os.Remove(late))
	o.must(os.Rename(late+".unmounted", late))
	o.flush(n)
	o.start(n)
	return n
}

// tearOneReplica damages a partition of the model on one node, which then has to copy it from the others.
func tearOneReplica(o *operator) *node {
	n, topic := o.anyNode(), pick(o.random, topicKinds...).name
	o.spread(topic)
	o.writer.fill(o.model.topics[topic].partitions[0], 2)
	o.tearInPowerCut(topic, n)
	o.start(n)
	o.awaitPlacement(o.nodes...) // until then it is no complete replica, and the others must not fail
	o.expectSetAside(topic, n)
	return n
}

// tearAllReplicas damages a topic on all nodes. That one waits for a person, who deletes it. The check that follows
// needs a leader for all others.
func tearAllReplicas(o *operator) *node {
	const topic = "torn"
	o.createPlaced(topic, [][]int32{o.anyReplicas(3)}, "min.insync.replicas=3")
	o.await("a record on all nodes", func(ctx context.Context) error {
		return o.cl.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()
	})
	o.cl.PurgeTopicsFromClient(topic) // the next one of this name has another id
	o.tearInPowerCut(topic, o.nodes...)
	o.start(o.nodes...)
	o.expectSetAside(topic, o.nodes...)
	o.tell("delete %s", topic)
	o.await("the deletion of "+topic, func(ctx context.Context) error {
		_, refused := o.admin.DeleteTopics(ctx, topic)
		for _, n := range o.nodes {
			if all, err := o.partitions(ctx, n); err != nil || all[topic] != nil {
				return errors.Join(err, refused, fmt.Errorf("node %d may still have it", n.id))
			}
		}
		return nil
	})
	return o.anyNode()
}

// tearInPowerCut leaves partition 0 of a topic as a disk does that has missed one page of its unsynced end and has
// written the next. A file system that is shut down never does that by itself, so the two pages are made up.
func (o *operator) tearInPowerCut(topic string, nodes ...*node) {
	const pageBytes, farAhead = 4096, 1 << 30
	o.tell("cut the power of %v, and tear a page of %s-0", nodeIDs(nodes), topic)
	cutPower(nodes...)
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: farAhead})
	builder.Append(0, nil, []byte("never acknowledged"))
	later, err := builder.Build()
	o.must(err)
	for _, n := range nodes {
		segments := n.segments(topic, 0)
		if len(segments) == 0 {
			o.t.Fatalf("node %d has no segment of %s-0", n.id, topic)
		}
		f, err := os.OpenFile(segments[len(segments)-1], os.O_WRONLY|os.O_APPEND, 0)
		o.must(err)
		_, err = f.Write(append(make([]byte, pageBytes), later...))
		o.must(errors.Join(err, f.Sync(), f.Close()))
	}
}

// expectSetAside shows that recovery has taken the torn page for damage.
func (o *operator) expectSetAside(topic string, nodes ...*node) {
	for _, n := range nodes {
		if kept, _ := filepath.Glob(filepath.Join(n.dirs[0], topic+"-0.*-stray")); len(kept) == 0 {
			o.t.Fatalf("node %d has set nothing of %s-0 aside", n.id, topic)
		}
	}
}
