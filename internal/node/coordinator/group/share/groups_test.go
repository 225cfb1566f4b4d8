package share

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/timers"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/timeline"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestAssignorIsEvenAndSticky(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		partitions, had := upTo(rapid.Int32Range(1, 12).Draw(t, "partitions")), [][]int32(nil)
		for range 4 {
			had = append(had, make([][]int32, 12)...)[:rapid.IntRange(1, 12).Draw(t, "members")]
			got := shareOut(partitions, had)
			readers, least, most := map[int32]int{}, len(got[0]), 0
			for _, own := range got {
				least, most = min(least, len(own)), max(most, len(own))
				for _, p := range slices.Compact(slices.Sorted(slices.Values(own))) {
					readers[p]++
				}
			}
			counts := slices.Collect(maps.Values(readers))
			if least == 0 || most > least+1 || len(readers) != len(partitions) || slices.Min(counts) != slices.Max(counts) {
				t.Fatalf("from %v to %v", had, got)
			}
			if again := shareOut(partitions, got); !slices.EqualFunc(again, got, slices.Equal) {
				t.Fatalf("%v changes to %v without a reason", got, again)
			}
			had = got
		}
	})
}

// topics has the partitions of each topic. Its id is the first letter of its name.
type topics map[string]int32

func (m topics) Version() (v int64) {
	for _, n := range m {
		v += int64(n)
	}
	return v
}

func (m topics) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: types.UUID{name[0]}, Partitions: m[name]}, m[name] > 0
}
func (m topics) GrownTimeMs(_ string, p int32) int64 { return int64(p) }
func (m topics) Name(id types.UUID) (string, bool)   { return string(id[:1]), m[string(id[:1])] > 0 }
func (m topics) Names() iter.Seq[string]             { return maps.Keys(m) }

// shard runs the group g, and keeps its log.
type shard struct {
	*Groups
	t      *rapid.T
	topics topics
	now    coordinator.Now
	log    []coordinator.Record
}

func newShard(t *rapid.T, all topics) *shard {
	cfg := &Config{
		ShareGroupsConfig: config.ShareGroupsConfig{MaxSize: 4}, StartWork: func(string) {},
		Of: func(string) GroupConfig { return GroupConfig{SessionMs: 100, HeartbeatMs: 10} },
	}
	return &shard{t: t, topics: all, Groups: New(cfg, &timeline.Registry{}, &timers.Set{}, func() consumer.Metadata { return all })}
}

func (s *shard) append(records []coordinator.Record) {
	for _, r := range records {
		if err := s.Replay(int64(len(s.log)), r.Key, r.Value); err != nil {
			s.t.Fatal(err)
		}
		s.log = append(s.log, r)
	}
}

// compacted returns a shard that has loaded the newest record of each key, without tombstones.
func (s *shard) compacted() *shard {
	loaded := newShard(s.t, s.topics)
	for i, r := range s.log {
		if r.Value != nil && !slices.ContainsFunc(s.log[i+1:], func(later coordinator.Record) bool { return string(later.Key) == string(r.Key) }) {
			loaded.append([]coordinator.Record{r})
		}
	}
	return loaded
}

// client is what a member knows.
type client struct {
	epoch      int32
	topics     []string
	partitions []kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition
}

// beat sends a heartbeat, whose response may get lost. Its later batches may then be lost too.
func (s *shard) beat(id string, c *client, lost bool) {
	req := &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: id, MemberEpoch: c.epoch}
	if c.epoch == joinEpoch {
		req.SubscribedTopicNames = c.topics
	}
	out, err := s.Heartbeat(s.now, Request{ShareGroupHeartbeatRequest: req})
	if lost && out.Leading > 0 {
		out.Records = out.Records[:rapid.IntRange(out.Leading, len(out.Records)).Draw(s.t, "stored")]
	}
	if s.append(out.Records); lost {
		return
	}
	if err != nil || c.epoch == leaveEpoch {
		c.epoch, c.partitions = joinEpoch, nil
		return
	}
	if c.epoch = out.Response.MemberEpoch; out.Response.Assignment != nil {
		c.partitions = out.Response.Assignment.TopicPartitions
	}
}

func (s *shard) work(initialized map[types.PartitionKey]bool) {
	w := s.Work("g")
	for k := range w.FromZero {
		initialized[k] = true
	}
	if len(w.Initialize)+len(w.Delete) > 0 {
		s.append(s.Done("g", w))
	}
}

func (s *shard) pass(ms int64) {
	s.now.TickMs += ms
	for key, ok := s.timers.Pop(s.now.TickMs); ok; key, ok = s.timers.Pop(s.now.TickMs) {
		s.append(s.SessionOver(s.now, key).Records)
	}
}

// A share group has no tasks that could meet. Its property after every heartbeat is that all it assigns has a state.
func TestQueueTrap15_MembersGetAllPartitionsAndOnlyInitializedOnes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s, initialized := newShard(t, topics{"a": 1, "b": 3}), map[types.PartitionKey]bool{}
		clients := []*client{{topics: []string{"a"}}, {topics: []string{"a", "b"}}, {topics: []string{"b", "c"}}}
		assigned := func() map[types.PartitionKey]bool {
			all := map[types.PartitionKey]bool{}
			for _, c := range clients {
				for _, topic := range c.partitions {
					for _, p := range topic.Partitions {
						all[types.PartitionKey{TopicID: topic.TopicID, Partition: p}] = true
					}
				}
			}
			return all
		}
		member := rapid.IntRange(0, len(clients)-1)
		t.Repeat(map[string]func(*rapid.T){
			"heartbeat": func(t *rapid.T) {
				i := member.Draw(t, "member")
				s.beat(fmt.Sprint(i), clients[i], rapid.Bool().Draw(t, "lost"))
			},
			"leave": func(t *rapid.T) { clients[member.Draw(t, "member")].epoch = leaveEpoch },
			"work":  func(*rapid.T) { s.work(initialized) },
			"grow":  func(t *rapid.T) { s.topics[rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "topic")]++ },
			"pass":  func(t *rapid.T) { s.pass(rapid.Int64Range(1, 80).Draw(t, "ms")) },
			"load":  func(*rapid.T) { s = s.compacted(); s.Loaded(s.now) },
			"": func(t *rapid.T) {
				for k := range assigned() {
					if !initialized[k] {
						t.Fatalf("%v is assigned without a state", k)
					}
				}
			},
		})
		for range 5 {
			for i, c := range clients {
				s.beat(fmt.Sprint(i), c, false)
			}
			s.work(initialized)
		}
		if got := len(assigned()); int64(got) != s.topics.Version() {
			t.Fatalf("%d partitions of %v are assigned", got, s.topics)
		}
		s.checkDeletion()
	})
}

func (s *shard) checkDeletion() {
	if _, err := s.BeginDelete("g", nil); kerrors.CodeOf(err) != kerrors.NonEmptyGroup {
		s.t.Fatalf("deleting a group with members: %v", err)
	}
	s.pass(1000)
	begun, err := s.BeginDelete("g", nil)
	s.append(begun.Records)
	if _, early := s.Delete("g"); err != nil || early == nil {
		s.t.Fatalf("the intent gives %v, and a deletion before the work %v", err, early)
	}
	s.work(nil)
	tombstones, err := s.Delete("g")
	if s.append(tombstones); err != nil || s.Has("g", latest) || len(s.compacted().log) > 0 {
		s.t.Fatalf("%d records are left: %v", len(s.compacted().log), err)
	}
}
