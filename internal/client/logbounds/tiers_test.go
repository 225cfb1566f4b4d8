package logbounds

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
)

// tieredLeader leads all partitions. Without a report it answers as Apache Kafka does.
type tieredLeader struct {
	Client
	report            *tiering.Report
	requests, reports int
}

func (l *tieredLeader) RequestSharded(_ context.Context, req kmsg.Request) []kgo.ResponseShard {
	l.requests++
	resp := kmsg.NewPtrListOffsetsResponse()
	for _, t := range req.(*kmsg.ListOffsetsRequest).Topics {
		out := kmsg.ListOffsetsResponseTopic{Topic: t.Topic}
		for _, asked := range t.Partitions {
			offset := map[int64]int64{earliest: 10, earliestLocal: 60, latestTiered: 79, latest: 100}[asked.Timestamp]
			p := kmsg.ListOffsetsResponseTopicPartition{Partition: asked.Partition, Offset: offset}
			if l.report != nil && apis.HasTag(&asked.UnknownTags, tiering.Tag) {
				l.reports++
				p.UnknownTags.Set(tiering.Tag, l.report.Encode())
			}
			if l.report != nil && l.report.AwaitsBucket {
				p.ErrorCode = kerr.NotLeaderForPartition.Code
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return []kgo.ResponseShard{{Req: req, Resp: resp}}
}

func (l *tieredLeader) bounds(t *testing.T) *Bounds {
	return Of(t.Context(), l, map[string]Topic{"orders": {Partitions: []int32{0, 1, 2}}})
}

func TestATopicThatIsNotTieredCostsOneReportAndNoRequest(t *testing.T) {
	l := &tieredLeader{report: &tiering.Report{}}
	if b := l.bounds(t); l.requests != 3 || l.reports != 1 || b.Tier("orders", 0) != nil {
		t.Errorf("%d requests, %d reports, tiers %v", l.requests, l.reports, b.Tiers)
	}
}

func TestTheSizeOfATieredPartitionIsKnownOnlyFromAReport(t *testing.T) {
	for _, report := range []*tiering.Report{{ID: "x", LocalStart: 60, TieredEnd: 80, RemoteBytes: 700, WaitingBytes: 20}, nil} {
		l := &tieredLeader{report: report}
		b := l.bounds(t)
		b.AskTiers(t.Context(), l, "orders")
		got := b.Tier("orders", 2)
		if got == nil || got.LocalStart != 60 || got.TieredEnd != 80 {
			t.Fatalf("%+v", got)
		}
		if size, known := TieredSize(got); known != (report != nil) || known && size != 720 {
			t.Errorf("with the report %v: size %d, known %v", report, size, known)
		}
	}
}

func TestALeaderThatWaitsForTheBucketIsNotTakenForAnElection(t *testing.T) {
	b := (&tieredLeader{report: &tiering.Report{ID: "x", AwaitsBucket: true, Detail: "connection refused"}}).bounds(t)
	_, err := b.Find(b.LogStart, "orders", 2)
	if !errors.Is(err, kerr.NotLeaderForPartition) || !strings.HasSuffix(err.Error(), "until it has read it: connection refused") {
		t.Error(err)
	}
}
