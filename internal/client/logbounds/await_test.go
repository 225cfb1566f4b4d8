package logbounds

import (
	"context"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// errSilence makes electing answer nothing at all.
var errSilence = errors.New("silence")

// electing is a cluster whose topic "t" has two partitions. Partition 1 fails with err until electedAt.
type electing struct {
	err       error
	electedAt time.Time
}

func (electing) RequestCachedMetadata(context.Context, *kmsg.MetadataRequest, time.Duration) (*kmsg.MetadataResponse, error) {
	partitions := []kmsg.MetadataResponseTopicPartition{{Partition: 0}, {Partition: 1}}
	return &kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), Partitions: partitions}}}, nil
}

func (e electing) RequestSharded(ctx context.Context, _ kmsg.Request) (shards []kgo.ResponseShard) {
	for partition := range int32(2) {
		asked := kmsg.ListOffsetsRequestTopic{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition}}}
		told := kmsg.ListOffsetsResponseTopic{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Partition: partition}}}
		shard := kgo.ResponseShard{
			Req:  &kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{asked}},
			Resp: &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{told}},
		}
		if partition == 1 && time.Now().Before(e.electedAt) {
			shard.Err = e.err
		}
		if errors.Is(shard.Err, errSilence) {
			<-ctx.Done()
		}
		shards = append(shards, shard)
	}
	return shards
}

func TestAwaitWaitsForAnElectionAndForNothingElse(t *testing.T) {
	const limit = 10 * time.Second
	refused := &net.OpError{Op: "dial", Err: errors.New("connection refused")}
	for name, c := range map[string]struct {
		err      error
		election time.Duration
		only     []int32
		wantErr  error
		wantTime time.Duration
	}{
		"no leader":            {kerr.LeaderNotAvailable, time.Second, nil, nil, time.Second},
		"a new leader":         {kerr.OffsetNotAvailable, time.Second, nil, nil, time.Second},
		"a dead leader":        {refused, time.Second, nil, nil, time.Second},
		"a silent leader":      {errSilence, 3 * time.Second, nil, nil, 2 * silentLeaderPause},
		"no leader for good":   {kerr.LeaderNotAvailable, time.Hour, nil, kerr.LeaderNotAvailable, limit},
		"another partition":    {kerr.LeaderNotAvailable, time.Hour, []int32{0}, kerr.LeaderNotAvailable, 0},
		"a missing permission": {kerr.TopicAuthorizationFailed, time.Hour, nil, kerr.TopicAuthorizationFailed, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			defer cancel()
			start := time.Now()
			logs, err := Await(ctx, electing{c.err, start.Add(c.election)}, []string{"t"}, c.only...)
			if err == nil {
				err = logs.Err()
			}
			if !errors.Is(err, c.wantErr) || time.Since(start) != c.wantTime {
				t.Errorf("%s: %v after %v of fake time, want %v after %v", name, err, time.Since(start), c.wantErr, c.wantTime)
			}
		})
	}
}
