package consume

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fenceAtCommit refuses one more commit.
func fenceAtCommit(fake *kfake.Cluster, cause *kerr.Error) {
	fake.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked, resp := req.(*kmsg.OffsetCommitRequest).Topics[0], req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{
			Topic: asked.Topic, TopicID: asked.TopicID, Partitions: []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: cause.Code}},
		}}
		return resp, nil, true
	})
}

func TestAFencedMemberRejoinsWithOneNote(t *testing.T) {
	for _, cause := range []*kerr.Error{kerr.UnknownMemberID, kerr.IllegalGeneration} {
		fake, address := startWithTea(t)
		fenceAtCommit(fake, cause)
		fenceAtCommit(fake, cause)
		out, err := consumeOrders(t, address, "--group", "audit", "--from", "start", "--count", "3")
		if err != nil || strings.Count(out, "tea\n") != 3 || strings.Count(out, "has fenced this member") != 1 {
			t.Errorf("after %s it printed %q, and ended with %v", cause.Message, out, err)
		}
	}
}

func TestARefusedCommitFailsIfTheMemberCannotRejoin(t *testing.T) {
	for _, c := range []struct {
		flag  string
		cause *kerr.Error
		want  string
	}{
		{"--count=2", kerr.GroupAuthorizationFailed, "group audit may re-read the last records"},
		{"--count=1", kerr.UnknownMemberID, "group audit has fenced this member"},
		{"--exit-at-end", kerr.UnknownMemberID, "group audit has fenced this member"},
	} {
		fake, address := startWithTea(t)
		fenceAtCommit(fake, c.cause)
		if out, err := consumeOrders(t, address, "--group", "audit", "--from", "start", c.flag); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %s it printed %q, and ended with %v; want %q", c.flag, out, err, c.want)
		}
	}
}
