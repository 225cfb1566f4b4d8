package load

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// watchPause is the time between two questions of a Watch. What is undone within it may be missed.
const watchPause = 100 * time.Millisecond

// Upsets counts what a healthy cluster does not do.
type Upsets struct {
	Fencings int
	// Elections counts new leaders of partitions, and QuorumElections the epochs of the controller.
	Elections, QuorumElections int
	// Shrinks counts replicas that have left an ISR.
	Shrinks int
}

// Watch counts upsets in the same way for all systems: it keeps asking each broker for its metadata.
type Watch struct {
	conns []*Conn
	wg    sync.WaitGroup
	seen  []Upsets // by each broker
	// epochs counts the elections of the quorum that each broker has told.
	epochs []int
}

// StartWatch starts to watch. Call Stop in the end.
func StartWatch(addrs []string) (*Watch, error) {
	w := &Watch{seen: make([]Upsets, len(addrs)), epochs: make([]int, len(addrs))}
	for i, addr := range addrs {
		// Each question has its own connection, because one about the quorum may wait for a controller.
		for _, ask := range []func(*Conn, int){w.askMetadata, w.askQuorum} {
			c, err := Dial(addr)
			if err != nil {
				w.Stop()
				return nil, err
			}
			w.conns = append(w.conns, c)
			w.wg.Go(func() { ask(c, i) })
		}
	}
	return w, nil
}

func (w *Watch) askMetadata(c *Conn, broker int) {
	req := kmsg.NewPtrMetadataRequest()
	req.SetVersion(5)
	var before view
	for ; ; time.Sleep(watchPause) {
		resp := kmsg.NewPtrMetadataResponse()
		if c.Do(req, resp) != nil {
			return
		}
		now := viewOf(resp)
		w.seen[broker].count(before, now)
		before = now
	}
}

func (w *Watch) askQuorum(c *Conn, broker int) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	for first := int32(-1); ; time.Sleep(5 * watchPause) {
		resp := kmsg.NewPtrDescribeQuorumResponse()
		if c.Do(req, resp) != nil {
			return
		}
		if len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0 {
			continue
		}
		epoch := resp.Topics[0].Partitions[0].LeaderEpoch
		if first < 0 {
			first = epoch
		}
		w.epochs[broker] = int(epoch - first)
	}
}

// Stop returns the most of each kind that one broker has shown. It may be called again.
func (w *Watch) Stop() (most Upsets) {
	for _, c := range w.conns {
		c.Close()
	}
	w.wg.Wait()
	for i, u := range w.seen {
		most.Fencings = max(most.Fencings, u.Fencings)
		most.Elections = max(most.Elections, u.Elections)
		most.Shrinks = max(most.Shrinks, u.Shrinks)
		most.QuorumElections = max(most.QuorumElections, w.epochs[i])
	}
	return most
}

type partitionKey struct {
	topic string
	id    int32
}

// view is one answer to Metadata, which leaves out fenced brokers.
type view struct {
	brokers    []int32
	partitions map[partitionKey]kmsg.MetadataResponseTopicPartition
}

func viewOf(resp *kmsg.MetadataResponse) view {
	v := view{partitions: map[partitionKey]kmsg.MetadataResponseTopicPartition{}}
	for _, b := range resp.Brokers {
		v.brokers = append(v.brokers, b.NodeID)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			v.partitions[partitionKey{strings.Clone(*t.Topic), p.Partition}] = p // the name lies in the connection's buffer
		}
	}
	return v
}

func (u *Upsets) count(before, now view) {
	u.Fencings += gone(before.brokers, now.brokers)
	for key, p := range now.partitions {
		old, known := before.partitions[key]
		if !known {
			continue
		}
		u.Shrinks += gone(old.ISR, p.ISR)
		if p.Leader >= 0 && p.Leader != old.Leader {
			u.Elections++
		}
	}
}

func gone(before, now []int32) (n int) {
	for _, id := range before {
		if !slices.Contains(now, id) {
			n++
		}
	}
	return n
}

// InSync reports whether a broker sees all replicas of a topic in sync.
func InSync(c *Conn, topic string) (bool, error) {
	resp, err := describeTopic(c, topic)
	if err != nil {
		return false, err
	}
	partitions := viewOf(resp).partitions
	for _, p := range partitions {
		if len(p.ISR) < len(p.Replicas) {
			return false, nil
		}
	}
	return len(partitions) > 0, nil
}

// AwaitBrokers waits until each of the brokers sees all of them.
func AwaitBrokers(addrs []string) error {
	deadline := time.Now().Add(ioTimeout)
	for _, addr := range addrs {
		c, err := Dial(addr)
		if err != nil {
			return err
		}
		defer c.Close()
		req := kmsg.NewPtrMetadataRequest()
		req.SetVersion(5)
		for resp := kmsg.NewPtrMetadataResponse(); len(resp.Brokers) < len(addrs); time.Sleep(spreadPoll) {
			if err := c.Do(req, resp); err != nil {
				return err
			}
			if time.Now().After(deadline) {
				return fmt.Errorf("%s sees %d of %d brokers", addr, len(resp.Brokers), len(addrs))
			}
		}
	}
	return nil
}
