package log

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func TestABrokerThatDiffersFromTheMajorityCompactsNothing(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), fiveBatches())
	defer h.stop(false)
	copyWithHole(t, h.log(t))
	for _, agrees := range []bool{false, true} {
		h.m.o.MayDelete = func(int64, string, *config.TopicConfig) bool { return agrees }
		if cleaned := h.m.cleaner.CleanNext(); cleaned != agrees {
			t.Errorf("the broker agrees: %t, and compacts: %t", agrees, cleaned)
		}
	}
}

func TestABrokerThatDiffersFromTheMajorityForgetsNoProducer(t *testing.T) {
	h := mustStart(t, vfs.NewMem(), testConfig())
	defer h.stop(false)
	h.quiet()
	l := h.log(t)
	b := record.NewBuilder(record.BuilderOptions{LeaderEpoch: -1, HasProducer: true, ProducerID: 7})
	b.Append(day0, nil, []byte("v"))
	records, err := b.Build()
	need(t, err)
	_, err = l.AppendAsLeader(AppendInput{Records: records, ProduceVersion: 9})
	need(t, err)
	h.now.Add(8 * 24 * 3600 * 1000)
	for _, agrees := range []bool{false, true} {
		h.m.o.MayExpireProducers = func(int64) bool { return agrees }
		h.m.removeExpiredProducers()
		if forgot := len(l.Producers().All()) == 0; forgot != agrees {
			t.Errorf("the broker agrees: %t, and forgets: %t", agrees, forgot)
		}
	}
}
