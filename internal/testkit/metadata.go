package testkit

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeTimeout is how long a node may take to respond before a wait for all nodes leaves it out. The test may have frozen
// it, or cut it off.
const probeTimeout = 5 * time.Second

// AwaitMetadata waits until every node has applied all metadata that any node has applied so far. After it, a change that
// one broker has confirmed, such as a config or an ACL, is known to all. It leaves out the nodes that do not serve
// Tidemark's metrics over plain HTTP.
func (all Nodes) AwaitMetadata() {
	t := all[0].T
	t.Helper()
	applied := map[*Server]float64{}
	newest := 0.0
	for _, s := range all {
		ctx, cancel := context.WithTimeout(context.Background(), probeTimeout)
		if offset, err := s.appliedOffset(ctx); err == nil {
			applied[s] = offset
			newest = max(newest, offset)
		}
		cancel()
	}
	for _, s := range all {
		if offset, responds := applied[s]; !responds || offset == newest {
			continue
		}
		Await(t, "the metadata on "+s.Admin, func(ctx context.Context) error {
			offset, err := s.appliedOffset(ctx)
			if err == nil && offset < newest {
				return fmt.Errorf("it has applied offset %.0f of %.0f", offset, newest)
			}
			return err
		})
	}
}

func (s *Server) appliedOffset(ctx context.Context) (float64, error) {
	value, err := Metric(ctx, s.Admin, "tidemark_metadata_applied_offset")
	if err != nil {
		return 0, err
	}
	return strconv.ParseFloat(value, 64)
}

// awaitTopicOnAllBrokers waits until no broker reports the topic as unknown. A new client may ask any of them.
func awaitTopicOnAllBrokers(t testing.TB, cl *kgo.Client, topic string) {
	t.Helper()
	Await(t, "the topic "+topic+" on every broker", func(ctx context.Context) error {
		brokers, err := Brokers(ctx, cl)
		if err != nil || len(brokers) == 1 {
			return err
		}
		for _, b := range brokers {
			if lacksTopic(ctx, cl.Broker(int(b.NodeID)), topic) {
				return fmt.Errorf("broker %d does not know it", b.NodeID)
			}
		}
		return nil
	})
}

func lacksTopic(ctx context.Context, broker kmsg.Requestor, topic string) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	req.AllowAutoTopicCreation = false
	resp, err := req.RequestWith(ctx, broker)
	return err == nil && slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	})
}
