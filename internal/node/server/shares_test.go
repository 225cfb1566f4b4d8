package server

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestConnectionThatHasAllShareSessionsLocksNoWorkerOut(t *testing.T) {
	q := newQueueNode(t)
	q.produce(q.cl, "job")
	greedy := testkit.Dial(t, q.out.find(t, `clients +(\S+)`))
	open := func(member int) kerrors.Code {
		req := &kmsg.ShareFetchRequest{Version: 1, GroupID: new("other"), MemberID: new(fmt.Sprint(member))}
		return kerrors.Code(testkit.Do(greedy, req, kmsg.NewPtrShareFetchResponse()).ErrorCode)
	}
	const all = 2000
	for member := range all {
		if got := open(member); got != kerrors.None {
			t.Fatalf("session %d: %v", member, got)
		}
	}
	w := q.worker("w")
	w.wantFetch("0:job/1")
	if got := open(all); got != kerrors.ShareSessionLimitReached {
		t.Errorf("one more gets %v", got)
	}
	q.produce(q.cl, "next")
	w.wantFetch("1:next/1")
}
