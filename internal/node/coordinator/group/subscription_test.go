package group

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// TestTopicNameWithComma: a member subscribes to a topic called "a,b", because its
// configuration was not split into a list. It gets no partitions, and takes none from the
// members that read a and b.
func TestTopicNameWithComma(t *testing.T) {
	for _, assignor := range []string{"uniform", "range"} {
		t.Run(assignor, func(t *testing.T) {
			w := newWorld(t)
			w.cfg.Consumer.Assignors = []string{assignor}
			w.s = NewShard(w.cfg)
			w.c.set("a", 2)
			w.c.set("b", 2)
			both := w.join(false, "a", "b")
			mistaken := w.join(false, "a,b")
			for range 3 {
				w.pass(3000)
				both.beat()
				mistaken.beat()
			}
			want := map[types.TopicPartition]int64{{Topic: "a"}: 0, {Topic: "a", Partition: 1}: 0, {Topic: "b"}: 0, {Topic: "b", Partition: 1}: 0}
			if fmt.Sprint(both.owned) != fmt.Sprint(want) || len(mistaken.owned) > 0 {
				t.Fatalf("who subscribes to a and b has %v, who subscribes to \"a,b\" has %v", both.owned, mistaken.owned)
			}
		})
	}
}

// TestOffsetDeleteWithShortSubscriptions: some clients leave out the last fields of a
// subscription. Its topics are still found, because every version starts with them. Kafka
// reads no more than that either.
func TestOffsetDeleteWithShortSubscriptions(t *testing.T) {
	for _, tc := range []struct {
		name, subscription string // in hex
		want               kerrors.Code
	}{
		{"version 1 without topics and owned partitions", "0001 00000000 00000000", kerrors.None},
		{"version 1 without owned partitions", "0001 00000001 000174 ffffffff", kerrors.GroupSubscribedToTopic},
		{"version 3 without a rack", "0003 00000001 000175 ffffffff 00000000 ffffffff", kerrors.None},
		{"a newer version", "0009 00000001 000175 ffffffff 00000000 ffffffff ffff 07", kerrors.None},
		{"no user data", "0000 00000000", kerrors.GroupSubscribedToTopic},
	} {
		t.Run(tc.name, func(t *testing.T) {
			w := newWorld(t)
			w.cfg.Classic.InitialRebalanceDelayMs = 0
			w.s = NewShard(w.cfg)
			metadata, err := hex.DecodeString(strings.ReplaceAll(tc.subscription, " ", ""))
			if err != nil {
				t.Fatal(err)
			}
			req := kmsg.NewPtrJoinGroupRequest()
			req.Version, req.Group, req.ProtocolType, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = 3, "g", classic.ProtocolType, 10_000, 10_000
			req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: metadata}}
			res := w.s.JoinGroup(wall(w.now), classic.JoinRequest{JoinGroupRequest: req, NewMemberID: "m", To: deaf{&hostile{}}})
			w.finish(coordinator.Output{Records: res.Records, Effects: res.Effects})
			w.pass(0)
			if code := w.deleteOffset("t", 0); code != tc.want {
				t.Errorf("%v, want %v", code, tc.want)
			}
		})
	}
}
