package incidents

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// pid returns the process id of a node.
func (s *site) pid(node int) int { return s.cluster()[node-1].Pid() }

// address returns where a node serves clients.
func (s *site) address(node int) string { return strings.Split(s.cluster().Bootstrap(), ",")[node-1] }

// answers reports whether a node accepts connections.
func (s *site) answers(node int) bool {
	conn, err := net.DialTimeout("tcp", s.address(node), 10*time.Second)
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// move gives the only partition of a topic other replicas, and waits until they are in sync.
func (s *site) move(topic string, nodes ...int32) {
	s.t.Helper()
	s.await("the move of "+topic, func() bool {
		moved, err := s.adm.AlterPartitionAssignments(s.t.Context(), map[string]map[int32][]int32{topic: {0: nodes}})
		return err == nil && moved.Error() == nil
	})
	s.awaitPartition(topic, fmt.Sprint("only ", nodes), func(leader int32, isr []int32) bool {
		return slices.Contains(nodes, leader) && slices.Equal(isr, nodes)
	})
}

// awaitPartition waits until every broker that is up says so about the first partition of a topic.
// isr is sorted.
func (s *site) awaitPartition(topic, what string, holds func(leader int32, isr []int32) bool) {
	s.t.Helper()
	for i, address := range strings.Split(s.cluster().Bootstrap(), ",") {
		if slices.Contains(s.down, i+1) {
			continue
		}
		broker := s.client(kgo.SeedBrokers(address)).SeedBrokers()[0]
		s.await(topic+": "+what, func() bool {
			req := kmsg.NewPtrMetadataRequest()
			req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
			resp, err := req.RequestWith(s.t.Context(), broker)
			if err != nil || len(resp.Topics) == 0 || len(resp.Topics[0].Partitions) == 0 {
				return false
			}
			p := resp.Topics[0].Partitions[0]
			return holds(p.Leader, slices.Sorted(slices.Values(p.ISR)))
		})
	}
}

// whileStopped stops the only node cleanly, calls do with its data directory, and starts it again.
func (s *site) whileStopped(do func(data string)) {
	s.t.Helper()
	dirs, err := s.adm.DescribeBrokerLogDirs(s.t.Context(), 1, nil)
	s.must(err)
	if s.kafka != nil {
		s.kafka.Stop()
	} else {
		s.nodes[0].Stop()
	}
	do(dirs.Sorted()[0].Dir)
	s.cluster().Up(1)
	s.awaitCluster(1)
}
