package share

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/assignor"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/consumer"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// reborn has only the topic a, with one partition. Its id changes with each life, and life 0 means deleted.
type reborn struct {
	consumer.NoMetadata
	life byte
}

func (m *reborn) Version() int64 { return int64(m.life) }

func (m *reborn) Topic(name string) (assignor.Topic, bool) {
	return assignor.Topic{ID: types.UUID{m.life}, Partitions: 1}, name == "a" && m.life > 0
}

func (m *reborn) Name(id types.UUID) (string, bool) { return "a", id == types.UUID{m.life} }

func TestRecreatedTopicBeginsAtZero(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, c, s := &reborn{life: 1}, &client{topics: []string{"a"}}, newShard(t, nil)
		fit := func() { s.cfg.NewPartitionsEarliest, s.metadata = true, func() consumer.Metadata { return m } }
		fit()
		for life := byte(1); life <= 3; life++ {
			m.life = life
			s.beat("m", c, false)
			if got := s.Work("g").FromZero; len(got) != 1 || got[types.PartitionKey{TopicID: types.UUID{life}}] != (life > 1) {
				t.Fatalf("in life %d, from zero: %v", life, got)
			}
			s.work(map[types.PartitionKey]bool{})
			m.life = 0
			for _, step := range rapid.SliceOfN(rapid.SampledFrom([]string{"heartbeat", "load"}), 0, 4).Draw(t, "while it is deleted") {
				if step == "heartbeat" {
					s.beat("m", c, false)
				} else {
					s = s.compacted()
					fit()
				}
			}
		}
		c.epoch, c.topics = joinEpoch, []string{"b"}
		s.beat("m", c, false)
		if q := valueOf(s.orNew("g").queues, "", latest); len(slices.Concat(q.Initializing, q.Initialized)) > 0 {
			t.Fatalf("a deleted topic outlasts its subscribers: %+v", q)
		}
	})
}
