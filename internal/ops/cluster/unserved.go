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

// UnservedReplica is a replica on Broker that has no log, or lacks records before its end.
type UnservedReplica struct {
	Broker int32 `json:"broker"`
	strayreport.Unserved
}

// UnservedReplicas asks brokers for such replicas. Apache Kafka does not tell.
func (r *Reader) UnservedReplicas(ctx context.Context, brokers []int32) cover.Reading[[]UnservedReplica] {
	var all []UnservedReplica
	var gaps cover.Gaps
	answers := Each(brokers, func(broker int32) answer[[]strayreport.Unserved] {
		found, err := r.unservedBy(ctx, broker)
		return answer[[]strayreport.Unserved]{found, err}
	})
	for i, got := range answers {
		if got.err != nil {
			gaps = append(gaps, GapOf(fmt.Sprintf("the logs of broker %d", brokers[i]), got.err))
		}
		for _, u := range got.value {
			all = append(all, UnservedReplica{brokers[i], u})
		}
	}
	return cover.Of(all, gaps...)
}

func (r *Reader) unservedBy(ctx context.Context, broker int32) ([]strayreport.Unserved, error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all logs
	req.UnknownTags.Set(strayreport.UnservedTag, nil)
	answer, err := r.Ask(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeLogDirsResponse)
	value, told := apis.FindTag(&resp.UnknownTags, strayreport.UnservedTag)
	if !told {
		return nil, kerr.ErrorForCode(resp.ErrorCode)
	}
	unserved, ok := strayreport.ParseUnserved(value)
	if !ok {
		return nil, errors.New("its answer cannot be read")
	}
	return unserved, nil
}
