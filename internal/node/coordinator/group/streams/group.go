package streams

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/cost"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
	rs "github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

const latest = timeline.Latest

// Type is the group type and the protocol type in ListGroups.
const Type = "streams"

// Config is the settings of streams groups.
type Config struct {
	config.StreamsGroupsConfig
	// Of returns the settings of one group. It must not wait.
	Of      func(group string) GroupConfig
	Observe coordinator.Observer
}

// GroupConfig is the settings that each group may have for itself.
type GroupConfig struct {
	SessionMs, HeartbeatMs, AssignmentIntervalMs, InitialDelayMs int64
	TaskOffsetIntervalMs, AcceptableRecoveryLag                  int64
	Standbys                                                     int
	RackTags                                                     []string
}

// NewGroupConfig reads the settings of a group.
func NewGroupConfig(r config.Resolved) GroupConfig {
	return GroupConfig{
		SessionMs: r.Long("streams.session.timeout.ms"), HeartbeatMs: r.Long("streams.heartbeat.interval.ms"),
		AssignmentIntervalMs: r.Long("streams.assignment.interval.ms"), InitialDelayMs: r.Long("streams.initial.rebalance.delay.ms"),
		TaskOffsetIntervalMs: r.Long("streams.task.offset.interval.ms"), AcceptableRecoveryLag: r.Long("streams.acceptable.recovery.lag"),
		Standbys: int(r.Long("streams.num.standby.replicas")), RackTags: r.List("streams.rack.aware.assignment.tags"),
	}
}

// NewConfig returns a Config with the settings of c. Of returns Kafka's defaults.
func NewConfig(c config.StreamsGroupsConfig) Config {
	defaults := NewGroupConfig(config.Effective(config.ScopeGroup))
	return Config{StreamsGroupsConfig: c, Of: func(string) GroupConfig { return defaults }}
}

// forAssignor returns the settings that an assignment depends on, as a record has them.
func (c *GroupConfig) forAssignor() []rs.KeyValue {
	out := []rs.KeyValue{{Key: "num.standby.replicas", Value: strconv.Itoa(c.Standbys)}}
	if len(c.RackTags) > 0 {
		out = append(out, rs.KeyValue{Key: "rack.aware.assignment.tags", Value: strings.Join(c.RackTags, ",")})
	}
	return out
}

// Env holds what the streams groups of one shard share.
type Env struct {
	Config *Config
	// Shard has the timers and the topics.
	Shard *consumer.Env
	// soft is kept by the group's id, because the first heartbeat runs before Replay has made the group.
	soft map[string]*soft
}

// soft is the state of a group that is not in the log.
type soft struct {
	planned       planned // of the last heartbeat
	described     planned // of the last description
	delayUntilMs  int64   // an empty group waits for more members until then
	shutdownBy    string  // the member that has asked the application to stop
	endpointEpoch int32   // grows when the answer to "who has which partition?" changes
	members       map[string]*softMember
	meter         cost.Meter[task]
}

type softMember struct {
	offsets, endOffsets map[task]int64
	// told is set once this coordinator has sent the endpoints. The member's epoch of them may be another's.
	told bool
}

// follow takes the newest plan, and drops the offsets of tasks that no longer exist.
func (s *soft) follow(next planned) {
	if old := s.planned.plan; old != nil && old != next.plan && !maps.Equal(old.tasks, next.tasks) {
		for _, m := range s.members {
			m.offsets, m.endOffsets = next.existingOf(m.offsets), next.existingOf(m.endOffsets)
		}
	}
	s.planned = next
}

// planned is a plan, and what it was made from.
type planned struct {
	*plan
	topology *topology
	version  int64 // of the metadata
	hash     int64
}

// Epochs with a meaning of their own in a request.
const joinEpoch, leaveEpoch, pauseEpoch = 0, -1, -2

// member is one thread of an application.
type member struct {
	id string
	rs.StreamsGroupMemberMetadataValue
	epoch, previousEpoch int32
	state                int8
	assigned, revoking   tasks
}

func newMember(id string) member {
	return member{id: id, state: stable, StreamsGroupMemberMetadataValue: rs.StreamsGroupMemberMetadataValue{RebalanceTimeoutMs: -1, TopologyEpoch: -1}}
}

func (m *member) reconciledTo(epoch int32) bool { return m.state == stable && m.epoch == epoch }

// activeSince returns the epoch in which the member got a task that it still runs, or has not given up yet.
func (m *member) activeSince(t task) (epoch int32, ok bool) {
	if m.assigned.has(t, active) {
		return m.assigned[t].epoch, true
	}
	return m.revoking[t].epoch, m.revoking.has(t, active)
}

// seat is something that only one member may have: a task in a process, or the active role of a task.
type seat struct {
	task    task
	process string
	active  bool
}

// eachSeat calls f for all that the member takes up.
func (m *member) eachSeat(f func(seat)) {
	for _, ts := range []tasks{m.assigned, m.revoking} {
		for t, h := range ts {
			if f(seat{task: t, process: m.ProcessID}); h.role == active {
				f(seat{task: t, active: true})
			}
		}
	}
}

// Group is one streams group.
type Group struct {
	id  string
	env *Env

	// What the records contain. Those of the whole group have the empty key.
	meta       timeline.Map[string, rs.StreamsGroupMetadataValue]
	targetMeta timeline.Map[string, rs.ConsumerGroupTargetMetadataValue]
	topology   timeline.Map[string, *topology]
	members    timeline.Map[string, member]
	targets    timeline.Map[string, tasks]
	// seats counts how often the members take up each. While a compacted log loads, it may be several.
	seats timeline.Map[seat, int]
}

// New returns a group without records. reg keeps the history of its changes.
func New(id string, env *Env, reg *timeline.Registry) *Group {
	return &Group{
		id: id, env: env,
		meta: timeline.NewMap[string, rs.StreamsGroupMetadataValue](reg), targetMeta: timeline.NewMap[string, rs.ConsumerGroupTargetMetadataValue](reg),
		topology: timeline.NewMap[string, *topology](reg), members: timeline.NewMap[string, member](reg),
		targets: timeline.NewMap[string, tasks](reg), seats: timeline.NewMap[seat, int](reg),
	}
}

// soft returns the group's soft state. It is new until keep is called.
func (g *Group) soft() *soft {
	if s := g.env.soft[g.id]; s != nil {
		return s
	}
	return &soft{members: map[string]*softMember{}}
}

func (g *Group) keep(s *soft) {
	if g.env.soft == nil {
		g.env.soft = map[string]*soft{}
	}
	g.env.soft[g.id] = s
}

// Forget drops the soft state, before the group is deleted.
func (g *Group) Forget() { delete(g.env.soft, g.id) }

func hasAny[V any](m timeline.Map[string, V], asOf int64) bool {
	for range m.All(asOf) {
		return true
	}
	return false
}

// Known reports whether the log contains any record of the group.
func (g *Group) Known(asOf int64) bool {
	return hasAny(g.meta, asOf) || hasAny(g.targetMeta, asOf) || hasAny(g.topology, asOf) || hasAny(g.members, asOf) || hasAny(g.targets, asOf)
}

// Size returns the number of members.
func (g *Group) Size() int { return g.members.Len() }

// Epoch returns the group epoch.
func (g *Group) Epoch(asOf int64) int32 { return g.metaAt(asOf).Epoch }

func (g *Group) metaAt(asOf int64) rs.StreamsGroupMetadataValue {
	if m, ok := g.meta.Get("", asOf); ok {
		return m
	}
	return rs.StreamsGroupMetadataValue{Epoch: 1, ValidatedTopologyEpoch: -1, StoredDescriptionEpoch: -1, FailedDescriptionEpoch: -1}
}

func (g *Group) targetAt(asOf int64) rs.ConsumerGroupTargetMetadataValue {
	if m, ok := g.targetMeta.Get("", asOf); ok {
		return m
	}
	return rs.ConsumerGroupTargetMetadataValue{AssignmentEpoch: 1}
}

// EmptiedMs returns when the last member was removed, or 0 if that is unknown or there has been an assignment since.
func (g *Group) EmptiedMs() int64 { return consumer.EmptiedIn(new(g.targetAt(latest))) }

func sortedByID(members map[string]member) []member {
	return convert(slices.Sorted(maps.Keys(members)), func(id string) member { return members[id] })
}

func (g *Group) sortedMembers(asOf int64) []member {
	return sortedByID(maps.Collect(g.members.All(asOf)))
}

// StateName returns the name of the group's state (StreamsGroupState).
func (g *Group) StateName(asOf int64) string {
	meta, assigned := g.metaAt(asOf), g.targetAt(asOf).AssignmentEpoch
	switch t, ok := g.topology.Get("", asOf); {
	case !hasAny(g.members, asOf):
		return "Empty"
	case !ok || t.Epoch != meta.ValidatedTopologyEpoch:
		return "NotReady"
	case meta.Epoch > assigned:
		return "Assigning"
	}
	for _, m := range g.members.All(asOf) {
		if !m.reconciledTo(assigned) {
			return "Reconciling"
		}
	}
	return "Stable"
}

// SubscribedTo reports whether the group has members, and its topology reads the topic.
func (g *Group) SubscribedTo(topic string) bool {
	t, ok := g.topology.Get("", latest)
	return ok && g.Size() > 0 && len(t.readers[topic]) > 0
}

// Stats returns what the group's rebalances have cost, in active tasks.
func (g *Group) Stats(now coordinator.Now) cost.Stats { return g.soft().meter.Stats(now) }

// partitionsOf returns how many partitions a topic has, or 0.
func (e *Env) partitionsOf(topic string) int32 {
	t, _ := e.Shard.Metadata.Topic(topic)
	return t.Partitions
}

// plan returns the plan for a topology and the present topics. last is the one that the group has used before.
func (e *Env) plan(t *topology, last planned) (planned, error) {
	version := e.Shard.Metadata.Version()
	if last.topology == t && last.version == version {
		return last, nil
	}
	next := planned{plan: last.plan, topology: t, version: version, hash: e.Shard.HashOf(t.needed)}
	if last.topology != t || last.hash != next.hash {
		if err := t.check(); err != nil { // Apache Kafka stores such a topology while its sources are missing
			return last, err
		}
		next.plan = makePlan(t, e.partitionsOf)
	}
	return next, nil
}

func (g *Group) tell(what, member string, minor bool) {
	g.env.Config.Observe.Tell(coordinator.Event{Group: g.id, What: what, Member: member, Epoch: g.Epoch(latest), Size: g.Size(), Minor: minor})
}
