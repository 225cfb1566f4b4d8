package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// These are the operator's steps that throttle moves, and that move replicas between directories.

// moveSlowly has nodes die in the middle of throttled moves.
func moveSlowly(o *operator) *node {
	bytesPerSecond := 20_000 + 50*len(o.abandoned) // their commits must move too
	settings := [][2]string{{"replication.move.rate", fmt.Sprint(bytesPerSecond)}}
	lists := []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"}
	if o.random.IntN(2) == 0 {
		settings = append(settings, [2]string{"leader.replication.throttled.rate", "10000"}, [2]string{"follower.replication.throttled.rate", "5000"})
	}
	for _, s := range settings {
		o.tell("set %s=%s", s[0], s[1])
		o.setForBrokers(s[0], s[1])
	}
	topic := pick(o.random, topicKinds...).name
	for _, list := range lists { // they stay, as they do when people forget them
		o.model.Lock()
		o.model.topics[topic].set(list, "*")
		o.model.Unlock()
		o.alter(topic, list, "*")
	}
	n := beginToMovePartitions(o)
	o.linger()
	o.strike(n)
	for _, s := range settings[1:] { // with Kafka's throttles below the rate of the load, a move never ends
		o.setForBrokers(s[0], "")
	}
	o.awaitPlacement(n)
	o.setForBrokers(settings[0][0], "")
	return n
}

// borrowDisk gives a node one more data directory, moves all replicas there and back, and takes it away again.
func borrowDisk(o *operator) *node {
	n := o.anyNode()
	own, borrowed := n.dirs, filepath.Join(n.disks[0].Mount, "borrowed")
	o.setDirs(n, append(slices.Clone(own), borrowed)...)
	for _, to := range []string{borrowed, own[0]} {
		o.setForBrokers("replication.move.rate", pick(o.random, "", "100000"))
		o.tell("move the replicas of node %d to %s", n.id, to)
		var req kadm.TopicsSet
		for topic, partitions := range o.placement {
			for index, replicas := range partitions {
				if slices.Contains(replicas, n.id) {
					req.Add(topic, int32(index))
				}
			}
		}
		o.await("the moves to begin", func(ctx context.Context) error {
			answers, err := o.admin.AlterBrokerReplicaLogDirs(ctx, n.id, kadm.AlterReplicaLogDirsReq{to: req})
			answers.Each(func(a kadm.AlterReplicaLogDirsResponse) { err = errors.Join(err, a.Err) })
			return err
		})
		time.Sleep(time.Duration(o.random.IntN(400)) * time.Millisecond) // so that the strike may hit any step of a move
		o.strike(n)
		o.awaitAllIn(n, to)
		o.check()
	}
	o.setForBrokers("replication.move.rate", "")
	o.setDirs(n, own...)
	o.must(os.RemoveAll(borrowed))
	o.flush(n)
	return n
}

// setDirs restarts a node with other data directories.
func (o *operator) setDirs(n *node, dirs ...string) {
	o.tell("stop node %d, and start it with %v", n.id, dirs)
	n.Stop()
	n.dirs, n.Node.Dirs = dirs, dirs
	o.must(n.Node.Write())
	o.must(n.Node.Format())
	o.flush(n)
	o.start(n)
}

// awaitAllIn waits for moves that nobody asks for again.
func (o *operator) awaitAllIn(n *node, path string) {
	o.await("the replicas to be in "+path, func(ctx context.Context) error {
		dirs, err := o.admin.DescribeBrokerLogDirs(ctx, n.id, nil)
		dirs.EachPartition(func(p kadm.DescribedLogDirPartition) {
			if p.Dir != path || p.IsFuture {
				err = fmt.Errorf("node %d has %+v", n.id, p)
			}
		})
		return errors.Join(err, dirs.Error())
	})
}
