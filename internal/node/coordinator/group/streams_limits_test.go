package group

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
)

func TestOnlyTheOffsetsOfRealTasksAreKept(t *testing.T) {
	w := newStreamsWorld(t)
	m := w.thread("a")
	req := m.Heartbeat()
	for _, subtopology := range []string{"1", "made up"} {
		for p := int32(-1); p < 100; p++ {
			req.TaskOffsets = append(req.TaskOffsets, kmsg.TaskOffset{SubtopologyID: subtopology, Partition: p, Offset: 5})
		}
	}
	req.TaskEndOffsets = req.TaskOffsets
	answer, _ := w.send(req)
	m.Take(answer.StreamsGroupHeartbeatResponse)
	kept := func() string {
		d := w.described().Members[0]
		return fmt.Sprint(len(d.TaskOffsets), len(d.TaskEndOffsets))
	}
	wantSame(t, "of four tasks", kept(), "4 4")
	for _, topic := range []string{"in", "g-repartition", "g-changelog"} {
		w.c.set(topic, 2)
	}
	m.Active = nil
	w.beat(m)
	wantSame(t, "when two are left", kept(), "2 2")
}

func TestMemberKeepsFewOffsetsWhileASourceTopicIsMissing(t *testing.T) {
	w := newStreamsWorld(t)
	w.c.set("in", 0)
	req := w.thread("a").Heartbeat()
	for p := range int32(5000) {
		req.TaskOffsets = append(req.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "1", Partition: 4999 - p, Offset: 5})
	}
	req.TaskEndOffsets = req.TaskOffsets
	w.send(req)
	d := w.described().Members[0]
	wantSame(t, "offsets, end offsets and the first partition", fmt.Sprint(len(d.TaskOffsets), len(d.TaskEndOffsets), d.TaskOffsets[0].Partition), "1000 1000 0")
}

// Kafka Streams reports what is on its disk when it joins, and again only when that changes.
func TestTasksGoToTheirStateAlthoughASourceTopicWasMissing(t *testing.T) {
	for _, missingAtFirst := range []bool{true, false} {
		w := newStreamsWorld(t)
		if w.settings.InitialDelayMs = 3000; missingAtFirst {
			w.c.set("in", 0)
		}
		for process, partitions := range [][]int32{{2, 3, 99}, {0, 1}} {
			m := w.thread(fmt.Sprint(process))
			req := m.Heartbeat()
			req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "made up"}}
			for _, p := range partitions {
				req.TaskOffsets = append(req.TaskOffsets, kmsg.TaskOffset{SubtopologyID: "1", Partition: p, Offset: 5})
			}
			answer, _ := w.send(req)
			m.Take(answer.StreamsGroupHeartbeatResponse)
		}
		w.c.set("in", 0)
		w.beat(w.threads[0])
		wantSame(t, "offsets while the tasks are unknown", len(w.described().Members[1].TaskOffsets), 2)
		w.c.set("in", 4)
		w.pass(3000)
		w.beat(w.threads[0])
		first := w.described().Members[0]
		wantSame(t, "offsets when they are known", len(first.TaskOffsets), 2)
		stateful := first.TargetAssignment.ActiveTasks[len(first.TargetAssignment.ActiveTasks)-1]
		wantSame(t, "tasks with state", fmt.Sprint(stateful.SubtopologyID, stateful.Partitions), "1[2 3]")
	}
}

// countedTopics counts how often a topic is looked up.
type countedTopics struct {
	*cluster
	looks int
}

func (c *countedTopics) Topic(name string) (assignor.Topic, bool) {
	c.looks++
	return c.cluster.Topic(name)
}

func TestDescribingAStreamsGroupAgainMakesNoNewPlan(t *testing.T) {
	w := newStreamsWorld(t)
	topics := &countedTopics{cluster: w.c}
	w.cfg.Metadata = func() consumer.Metadata { return topics }
	m := w.thread("a")
	w.beat(m)
	w.leave(m)
	w.move()
	for _, n := range []int32{4, 6} {
		for _, topic := range []string{"in", "g-repartition", "g-changelog"} {
			w.c.set(topic, n)
		}
		w.described()
		topics.looks = 0
		wantSame(t, "partitions of the changelog", w.described().Topology.Subtopologies[1].StateChangelogTopics[0].NumPartitions, n)
		wantSame(t, "topics looked up", topics.looks, 0)
	}
}
