package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fenceAtCommit refuses the first commit.
func fenceAtCommit(fake *kfake.Cluster, cause *kerr.Error) {
	fake.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked, resp := req.(*kmsg.OffsetCommitRequest).Topics[0], req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: asked.Topic, TopicID: asked.TopicID, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: cause.Code}},
		}}
		return resp, nil, true
	})
}

func TestAFencedMemberRejoinsUnlessTheCommandEnds(t *testing.T) {
	for _, c := range []struct {
		flag    string
		cause   *kerr.Error
		rejoins bool
	}{
		{"--count=2", kerr.UnknownMemberID, true},
		{"--count=2", kerr.IllegalGeneration, true},
		{"--count=2", kerr.GroupAuthorizationFailed, false},
		{"--count=1", kerr.UnknownMemberID, false},
		{"--exit-at-end", kerr.UnknownMemberID, false},
	} {
		t.Run(c.flag+" "+c.cause.Message, func(t *testing.T) {
			t.Parallel()
			fake, address := startWithTea(t)
			fenceAtCommit(fake, c.cause)
			out, err := consumeOrders(t, address, "--group", "audit", "--from", "start", c.flag)
			if c.rejoins && (err != nil || strings.Count(out, "tea\n") != 2 || !strings.Contains(out, "has fenced this member")) {
				t.Errorf("it printed %q, and ended with %v; want the record again after a note", out, err)
			}
			if !c.rejoins && (err == nil || !strings.Contains(err.Error(), "may re-read the last records")) {
				t.Errorf("it printed %q, and ended with %v; want the refused commit", out, err)
			}
		})
	}
}
