package load

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// spreadPoll is the pause between two questions about thousands of partitions.
const spreadPoll = 20 * time.Millisecond

// CreateSpread creates a topic whose partitions the controller spreads over the brokers, with a
// replica on each. It waits until all are served.
func CreateSpread(addrs []string, t Topic) error {
	c, err := Dial(addrs[0])
	if err != nil {
		return err
	}
	defer c.Close()
	if err := create(c, len(addrs), t); err != nil {
		return err
	}
	return AwaitServed(addrs, t)
}

// AwaitServed waits until, for each partition of the topics, one of the brokers answers as its leader.
func AwaitServed(addrs []string, topics ...Topic) error {
	var conns []*Conn
	for _, addr := range addrs {
		c, err := Dial(addr)
		if err != nil {
			return err
		}
		defer c.Close()
		conns = append(conns, c)
	}
	deadline := time.Now().Add(adminTimeoutMs * time.Millisecond)
	for _, t := range topics {
		for left, asked := firstIDs(t.Partitions), t.Partitions; len(left) > 0; {
			rest, err := unserved(conns, t.Name, left[:min(asked, len(left))])
			if err != nil {
				return err
			}
			served := min(asked, len(left)) - len(rest)
			left, asked = append(rest, left[min(asked, len(left)):]...), t.Partitions
			if time.Now().After(deadline) {
				return fmt.Errorf("nobody serves %d partitions of %s", len(left), t.Name)
			}
			if served == 0 {
				asked = 1 // questions about all would take the CPU from those who are to answer
				time.Sleep(spreadPoll)
			}
		}
	}
	return nil
}

// unserved returns the partitions whose end none of the brokers tells.
func unserved(conns []*Conn, topic string, ids []int32) ([]int32, error) {
	ids = slices.Clone(ids)
	for i := 0; i < len(conns) && len(ids) > 0; i++ {
		resp, err := listOffsets(conns[i], topic, ids, latest)
		if err != nil {
			return nil, err
		}
		served := map[int32]bool{}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				served[p.Partition] = p.ErrorCode == 0
			}
		}
		ids = slices.DeleteFunc(ids, func(id int32) bool { return served[id] })
	}
	return ids, nil
}

// AwaitInSync waits until a broker sees all replicas of the topics in sync.
func AwaitInSync(addr string, topics ...Topic) error {
	c, err := Dial(addr)
	if err != nil {
		return err
	}
	defer c.Close()
	deadline := time.Now().Add(adminTimeoutMs * time.Millisecond)
	for len(topics) > 0 {
		resp, err := describeTopic(c, topics[0].Name)
		if err != nil {
			return err
		}
		whole := 0
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && len(p.ISR) == len(p.Replicas) {
					whole++
				}
			}
		}
		switch {
		case whole == topics[0].Partitions:
			topics = topics[1:]
		case time.Now().After(deadline):
			return fmt.Errorf("%d of %d partitions of %s have all replicas in sync", whole, topics[0].Partitions, topics[0].Name)
		default:
			time.Sleep(10 * spreadPoll)
		}
	}
	return nil
}

// ActiveController returns the id of the node that leads the quorum.
func ActiveController(addr string) (int32, error) {
	c, err := Dial(addr)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	req, resp := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewPtrDescribeQuorumResponse()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)}}
	if err := c.Do(req, resp); err != nil {
		return 0, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				return p.LeaderID, nil
			}
		}
	}
	return 0, fmt.Errorf("%s knows no active controller", addr)
}

// Leader returns the address of the leader of a topic's first partition.
func Leader(addr, topic string) (string, error) {
	c, err := Dial(addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	resp, err := describeTopic(c, topic)
	if err != nil {
		return "", err
	}
	for _, b := range resp.Brokers {
		if len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) > 0 && resp.Topics[0].Partitions[0].Leader == b.NodeID {
			return net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), nil
		}
	}
	return "", fmt.Errorf("%s has no leader", topic)
}

// CountRecords returns the sum of a topic's log end offsets, as far as their leaders are among the brokers.
func CountRecords(addrs []string, t Topic) (records int64, err error) {
	for _, addr := range addrs {
		c, err := Dial(addr)
		if err != nil {
			return 0, err
		}
		resp, err := listOffsets(c, t.Name, firstIDs(t.Partitions), latest)
		c.Close()
		if err != nil {
			return 0, err
		}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				if p.ErrorCode == 0 {
					records += p.Offset
				}
			}
		}
	}
	return records, nil
}
