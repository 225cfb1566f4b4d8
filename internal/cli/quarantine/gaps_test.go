package quarantine

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func benchWithRecords(t *testing.T, n int) (*bench, *kfake.Cluster) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, dlq, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	b := newBench(t, c.ListenAddrs()[0])
	for i := range n {
		b.put(i, 0)
	}
	return b, c
}

func TestRecordsThatExpiredUnhandledAreAGap(t *testing.T) {
	b, _ := benchWithRecords(t, 3)
	expire := func(below int64) {
		offsets := kadm.Offsets{}
		offsets.AddOffset(dlq, 0, below, -1)
		if _, err := kadm.NewClient(b.cl).DeleteRecords(t.Context(), offsets); err != nil {
			t.Fatal(err)
		}
	}
	b.want(0, "drop "+dlq+" 0:0 --yes")
	expire(1)
	b.want(0, "list "+dlq+" --with-expired", "2 records") // its mark is still there
	expire(2)
	b.want(3, "list "+dlq+" --with-expired", "key-2", "at most 1 record of "+dlq+": removed by retention")
	b.want(3, "list "+dlq+" --with-expired --format json", `"outcome": "UNDECIDED"`, `"cause": "removed"`)
	b.want(3, "redrive "+dlq+" --all --with-expired", "would be redriven")
	b.want(0, "list "+dlq, "key-2", "leaves out at most 1 record")
	b.want(0, "show "+dlq+" 0:2")
}

func TestAPartitionThatCannotBeReadIsAGap(t *testing.T) {
	b, c := benchWithRecords(t, 1)
	c.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		c.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		resp.ErrorCode = kerr.NotLeaderForPartition.Code
		return resp, nil, true
	})
	for _, command := range []string{"list " + dlq, "show " + dlq + " 0:0", "redrive " + dlq + " --all --yes", "drop " + dlq + " 0:0 --format json"} {
		b.want(3, command+" --timeout 1s", "UNDECIDED", "the records of "+dlq, "!has no record at")
	}
}
