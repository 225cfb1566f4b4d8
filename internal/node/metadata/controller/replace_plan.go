package controller

import (
	"fmt"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/replacing"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// reasonIncomplete keeps a partition where it is: the dead broker may have the only complete copy.
const reasonIncomplete = "its leader lacks records"

// Survey is what a wave is planned from. It shares nothing that the core changes, so the plan, which reads every
// partition, need not hold up the heartbeats.
type Survey struct {
	im        *image.Image
	dead      []int32
	brokers   []balance.Broker
	reports   map[int32]*replacing.Report
	waveBytes int64
}

// Wave has the next moves away from one dead broker. Each exchanges one replica.
type Wave struct {
	dead     int32
	moves    []balance.Move
	topicIDs map[string]types.UUID
	stuck    map[int32]string
}

func (c *Core) survey(dead []int32, nowMs int64) *Survey {
	s := &Survey{im: c.Image(), dead: dead, reports: map[int32]*replacing.Report{}}
	s.waveBytes = balance.WaveBytes(s.im.Configs.Broker(c.opts.Node).Long("replication.move.rate"))
	for b := range s.im.Cluster.All() {
		var online []balance.Disk
		if r := c.reportOf(b.ID, nowMs); r != nil {
			s.reports[b.ID] = r.Report
			for _, d := range r.Disks {
				online = append(online, d.Disk)
			}
		}
		var rack string
		if b.Rack != nil {
			rack = *b.Rack
		}
		broker := balance.BrokerWith(b.ID, rack, online, balance.DefaultFillPercent)
		// The planner would also take the replicas off a cordoned broker. One that is down only gets no new ones.
		broker.Down = broker.Down || broker.Cordoned || !c.hasUncordonedDir(b)
		broker.Cordoned = false
		s.brokers = append(s.brokers, broker)
	}
	lacking := map[int32][]string{}
	for id, r := range s.reports {
		lacking[id] = r.LacksSources
	}
	unable := mirroring.UnableBrokers(lacking)
	for i := range s.brokers {
		s.brokers[i].NoMirrors = slices.Contains(unable, s.brokers[i].ID)
	}
	return s
}

// Plan returns the wave of the first dead broker that has a replica which can move.
func (s *Survey) Plan() Wave {
	cluster, held := s.cluster()
	w := Wave{dead: recordschema.NoLeader, topicIDs: map[string]types.UUID{}, stuck: map[int32]string{}}
	for _, id := range s.dead {
		plan := balance.Make(cluster, balance.Goal{Leaving: []int32{id}})
		if len(plan.Stuck) > 0 {
			w.stuck[id] = whyStuck(plan.Stuck, held)
		}
		if len(w.moves) == 0 {
			w.dead = id
			w.moves = balance.Wave(plan.Moves, cluster.Brokers, s.waveBytes)
		}
	}
	for _, m := range w.moves {
		topic, _ := s.im.Topics.ByName(m.Topic)
		w.topicIDs[m.Topic] = topic.ID
	}
	return w
}

func whyStuck(stuck []balance.Stuck, held map[types.TopicPartition]string) string {
	first := stuck[0]
	if why, found := held[types.TopicPartition{Topic: first.Topic, Partition: first.Partition}]; found {
		first.Why = why
	}
	return fmt.Sprintf("%s cannot move, first %s/%d: %s", words.Of(len(stuck), "partition"), first.Topic, first.Partition, first.Why)
}

// cluster returns what the planner needs. A partition that must not move is given to it without a leader, so that it
// stays and still weighs on its brokers. held has the true reason.
func (s *Survey) cluster() (c balance.Cluster, held map[types.TopicPartition]string) {
	held = s.incomplete()
	unregistered := map[int32]bool{}
	for t := range s.im.Topics.All() {
		isMirror := s.im.Configs.IsMirror(t.Name)
		for i, part := range t.Partitions {
			at := types.TopicPartition{Topic: t.Name, Partition: int32(i)}
			p := balance.Partition{Topic: t.Name, ID: at.Partition, Replicas: part.Replicas, ISR: part.ISR, Leader: part.Leader}
			p.IsMirror = isMirror
			var disk *replacing.Disk
			if r := s.reports[part.Leader]; r != nil {
				disk, p.SizeBytes = r.Find(at.Topic, at.Partition)
			}
			switch {
			case part.Reassigning():
				held[at] = "another reassignment of it has not ended"
			case part.Leader != recordschema.NoLeader && disk == nil:
				held[at] = "its leader has not told its size"
			}
			if held[at] != "" {
				p.Leader = recordschema.NoLeader
			}
			c.Partitions = append(c.Partitions, p)
			for _, id := range part.Replicas {
				if _, registered := s.im.Cluster.Broker(id); !registered {
					unregistered[id] = true
				}
			}
		}
	}
	// The planner would replace the replicas of unknown brokers too. But a person has removed those.
	c.Brokers = slices.Clone(s.brokers)
	for _, id := range slices.Sorted(maps.Keys(unregistered)) {
		c.Brokers = append(c.Brokers, balance.Broker{ID: id, Down: true})
	}
	return c, held
}

func (s *Survey) incomplete() map[types.TopicPartition]string {
	held := map[types.TopicPartition]string{}
	for _, r := range s.reports {
		for topic, partitions := range r.Incomplete {
			for _, id := range partitions {
				held[types.TopicPartition{Topic: topic, Partition: id}] = reasonIncomplete
			}
		}
	}
	return held
}
