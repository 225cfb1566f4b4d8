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

// Strays are the logs that lie aside in a data directory, such as those of topics that were
// deleted while the broker was down.
type Strays struct {
	Broker    int32  `json:"broker"`
	Path      string `json:"path"`
	Count     int64  `json:"count"`
	SizeBytes int64  `json:"bytes"`
}

// Strays reads the data directories of brokers that have strays. Apache Kafka does not tell.
func (r *Reader) Strays(ctx context.Context, brokers []int32) cover.Reading[[]Strays] {
	var all []Strays
	var gaps cover.Gaps
	for i, got := range Each(brokers, func(broker int32) answer[[]Strays] {
		found, err := r.straysOf(ctx, broker)
		return answer[[]Strays]{found, err}
	}) {
		if all = append(all, got.value...); got.err != nil {
			gaps = append(gaps, GapOf(fmt.Sprintf("the strays of broker %d", brokers[i]), got.err))
		}
	}
	return cover.Of(all, gaps...)
}

func (r *Reader) straysOf(ctx context.Context, broker int32) (found []Strays, err error) {
	req := kmsg.NewPtrDescribeLogDirsRequest()
	req.Topics = []kmsg.DescribeLogDirsRequestTopic{} // nil would mean all logs
	req.UnknownTags.Set(strayreport.Tag, nil)
	answer, err := r.Ask(ctx, broker, req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeLogDirsResponse)
	err = kerr.ErrorForCode(resp.ErrorCode)
	for _, d := range resp.Dirs {
		value, told := apis.FindTag(&d.UnknownTags, strayreport.Tag)
		if !told {
			continue
		}
		switch strays, ok := strayreport.Parse(value); {
		case !ok:
			err = errors.New("its answer cannot be read")
		case strays.Count > 0:
			found = append(found, Strays{broker, d.Dir, strays.Count, strays.SizeBytes})
		}
	}
	return found, err
}
