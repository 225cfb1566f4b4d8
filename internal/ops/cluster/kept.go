package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/strayreport"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// KeptRecords are committed records that the follower on Broker keeps, and that its leader lacks.
type KeptRecords struct {
	Broker int32 `json:"broker"`
	strayreport.Kept
}

// KeptRecords asks brokers for their followers that keep such records. Those of Apache Kafka never do.
func (r *Reader) KeptRecords(ctx context.Context, brokers []int32) cover.Reading[[]KeptRecords] {
	var all []KeptRecords
	var gaps cover.Gaps
	answers := Each(brokers, func(broker int32) answer[[]strayreport.Kept] {
		found, err := r.keptBy(ctx, broker)
		return answer[[]strayreport.Kept]{found, err}
	})
	for i, got := range answers {
		if got.err != nil {
			gaps = append(gaps, GapOf(fmt.Sprintf("the followers of broker %d", brokers[i]), got.err))
		}
		for _, kept := range got.value {
			all = append(all, KeptRecords{brokers[i], kept})
		}
	}
	return cover.Of(all, gaps...)
}

func (r *Reader) keptBy(ctx context.Context, broker int32) ([]strayreport.Kept, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all logs
	req.UnknownTags.Set(strayreport.KeptTag, nil)
	answer, err := r.Ask(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeLogDirsResponse)
	value, told := apis.FindTag(&resp.UnknownTags, strayreport.KeptTag)
	if !told {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	kept, ok := strayreport.ParseKept(value)
	if !ok {
		return nil, errors.New("its answer cannot be read")
	}
	return kept, nil
}
