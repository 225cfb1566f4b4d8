package snapshot

import (
	"cmp"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/logstate"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/offsets"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// Offset is an offset that may be absent.
type Offset = offsets.Offset

// Evidence is the state of a cluster at one moment.
type Evidence struct {
	Manifest   Manifest
	Cluster    Cluster
	Topics     []Topic
	Partitions []Partition
	Groups     []lag.View
	Producers  []Producer
	// History is nil if the cluster keeps none, or nobody has asked for it.
	History *History
}

// Format is the version of the files. Load refuses others.
const Format = 1

// Manifest describes an evidence and its files.
type Manifest struct {
	Format  int    `json:"format"`
	Cluster string `json:"cluster"`
	// FromMs and ToMs are when the reading began and ended, by the clock of the tool.
	FromMs int64  `json:"from_ms"`
	ToMs   int64  `json:"to_ms"`
	Why    string `json:"why,omitempty"`
	// Topics and Groups are those that were asked for. None means all.
	Topics []string `json:"only_topics,omitempty"`
	Groups []string `json:"only_groups,omitempty"`
	// Files has the SHA-256 of each file.
	Files map[string]string `json:"files"`
	// Missing lists what could not be read.
	Missing []Missing `json:"missing"`
}

// Missing is something that could not be read.
type Missing struct {
	What   string `json:"what"`
	Reason string `json:"reason"`
	// Cause is the kind of the reason. Files of 0.1.0 and 0.2.0 have none.
	Cause coverage.Cause `json:"cause,omitempty"`
}

// Cluster is the part of the state that does not belong to a topic.
type Cluster struct {
	ID    string `json:"id"`
	Nodes []Node `json:"nodes"`
	// Fenced are the brokers that are registered and down, as far as the cluster tells.
	Fenced []Node `json:"fenced,omitempty"`
	// Quorum is nil if it could not be read.
	Quorum *Quorum `json:"quorum"`
}

// Node is a broker that the cluster names.
type Node = cluster.Broker

// Quorum is the state of the metadata quorum.
type Quorum = cluster.Quorum

// QuorumReplica is a node with a copy of the metadata log.
type QuorumReplica = cluster.QuorumReplica

// Topic has the settings of a topic that decide what can be lost, and those that differ
// from the cluster's.
type Topic struct {
	Name     string            `json:"topic"`
	ID       types.UUID        `json:"topic_id"`
	Settings map[string]string `json:"settings"`
	// Inherited are the keys in Settings whose values come from the cluster.
	Inherited []string `json:"inherited,omitempty"`
	// HasDefaultMinISR is set if nobody has configured min.insync.replicas. It then shrinks with the replicas.
	HasDefaultMinISR bool `json:"default_min_isr,omitempty"`
}

// Partition is the state of one partition.
type Partition struct {
	Topic     string     `json:"topic"`
	TopicID   types.UUID `json:"topic_id"`
	Partition int32      `json:"partition"`

	Leader      int32   `json:"leader"` // -1: none
	LeaderEpoch int32   `json:"leader_epoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	// ELR are the replicas outside the ISR that have every committed record (KIP-966), and
	// LastKnownELR those that were the last to have them. Both are null if the cluster does
	// not tell.
	ELR          []int32 `json:"elr"`
	LastKnownELR []int32 `json:"last_known_elr"`
	Offline      []int32 `json:"offline"`
	MinISR       Offset  `json:"min_isr"`

	LogStart      Offset `json:"log_start"`
	LastStable    Offset `json:"last_stable"`
	HighWatermark Offset `json:"high_watermark"`
	// Ends has the log end of every replica that answered.
	Ends []ReplicaEnd `json:"log_ends"`
	// Epochs says where each leader epoch ends in the log of the leader, the newest first.
	Epochs []EpochEnd `json:"epochs"`
	// Marks has the first record of each of the newest epochs, the newest first.
	Marks []offsets.Mark `json:"marks,omitempty"`
	// Mirror is the leader's report on the copy. It is nil unless the topic is a mirror.
	Mirror *mirroring.Report `json:"mirror,omitempty"`
	// Tier has the local start and the tiered end. It is nil unless the topic is tiered, and the leader has told them.
	Tier *tiering.Report `json:"tiered,omitempty"`
	// LocalDamage and WrongBucket are those of logstate.Log.
	LocalDamage string `json:"local_damage,omitempty"`
	WrongBucket string `json:"wrong_bucket,omitempty"`
}

// Log returns what the leader has reported on the state of the log.
func (p *Partition) Log() logstate.Log {
	return logstate.Log{Mirror: p.Mirror, Tier: p.Tier, LocalDamage: p.LocalDamage, WrongBucket: p.WrongBucket}
}

// Identity says whether the topic is a mirror, and which earlier topics it continues.
func (t Topic) Identity() logstate.Identity { return logstate.IdentityOf(t.ID, t.Settings) }

// Place returns the name of the partition.
func (p *Partition) Place() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: p.Topic, Partition: p.Partition}
}

// ReplicaEnd is the log end of one replica. Records between the high watermark and the end
// are not committed.
type ReplicaEnd struct {
	Replica int32 `json:"replica"`
	LogEnd  int64 `json:"log_end"`
}

// EpochEnd is the offset after the last record of a leader epoch.
type EpochEnd struct {
	Epoch int32 `json:"epoch"` // -1: everything older than the other epochs
	End   int64 `json:"end"`
}

// EndOf returns the offset at which the records of an epoch and all older ones end. It is
// absent if the epochs were not read that far back.
func (p *Partition) EndOf(epoch int32) Offset {
	for _, e := range p.Epochs {
		if e.Epoch <= epoch {
			return offsets.At(e.End)
		}
	}
	return Offset{}
}

// LogEnd returns the log end of a replica.
func (p *Partition) LogEnd(replica int32) Offset {
	for _, e := range p.Ends {
		if e.Replica == replica {
			return offsets.At(e.LogEnd)
		}
	}
	return Offset{}
}

// BelowMinISR reports whether the partition refuses records with acks=all.
func (p *Partition) BelowMinISR() bool {
	n, ok := p.MinISR.Get()
	return ok && int64(len(p.ISR)) < min(n, int64(len(p.Replicas)))
}

// Producer is an idempotent or transactional producer that a partition remembers.
type Producer struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	ID            int64  `json:"producer_id"`
	Epoch         int32  `json:"producer_epoch"`
	LastSequence  int32  `json:"last_sequence"`
	LastMs        int64  `json:"last_ms"`
	OpenTxnOffset Offset `json:"open_transaction_start"`
}

// Find returns a partition, or nil.
func (e *Evidence) Find(topic string, partition int32) *Partition {
	i, ok := slices.BinarySearchFunc(e.Partitions, Partition{Topic: topic, Partition: partition}, order)
	if !ok {
		return nil
	}
	return &e.Partitions[i]
}

// PartitionsOf returns the partitions of a topic, in their order.
func (e *Evidence) PartitionsOf(topic string) []*Partition {
	var out []*Partition
	for i := range e.Partitions {
		if e.Partitions[i].Topic == topic {
			out = append(out, &e.Partitions[i])
		}
	}
	return out
}

// Topic returns a topic. It has no settings if it was not read.
func (e *Evidence) Topic(name string) Topic {
	if i := slices.IndexFunc(e.Topics, func(t Topic) bool { return t.Name == name }); i >= 0 {
		return e.Topics[i]
	}
	return Topic{Name: name}
}

// IsTiered reports whether a partition may have records that only a bucket has.
func (e *Evidence) IsTiered(p *Partition) bool {
	return p.Tier != nil || cluster.IsTrue(e.Topic(p.Topic).Settings[tiering.EnableSetting])
}

// Up reports whether the cluster names a broker, which it does only for those that run.
func (e *Evidence) Up(broker int32) bool {
	return slices.ContainsFunc(e.Cluster.Nodes, func(n Node) bool { return n.ID == broker })
}

func order(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Boundary returns the high watermarks: where the logs ended.
func (e *Evidence) Boundary() offsets.Boundary {
	b := e.boundary(e.Manifest.ToMs, func(p *Partition) Offset { return p.HighWatermark })
	for i := range e.Partitions {
		if marks := e.Partitions[i].Marks; len(marks) > 0 {
			b.Points[i].Mark = &marks[0]
		}
	}
	return b
}

// LogStarts returns where the logs began. The position does not belong to a time.
func (e *Evidence) LogStarts() offsets.Boundary {
	return e.boundary(0, func(p *Partition) Offset { return p.LogStart })
}

func (e *Evidence) boundary(atMs int64, next func(*Partition) Offset) offsets.Boundary {
	b := offsets.Boundary{AtMs: atMs}
	for i := range e.Partitions {
		p := &e.Partitions[i]
		b.Points = append(b.Points, offsets.Point{Topic: p.Topic, TopicID: p.TopicID, Partition: p.Partition, Next: next(p), LeaderEpoch: p.LeaderEpoch})
	}
	return b
}
