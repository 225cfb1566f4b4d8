package remote

import (
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/tiering"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

// appendOffsets appends a batch of epoch 0 that has records at these offsets, as compaction leaves it.
func (n *simNode) appendOffsets(base int64, offsets ...int64) {
	builder := record.NewBuilder(record.BuilderOptions{BaseOffset: base})
	for _, offset := range offsets {
		builder.AppendWithOffset(offset, time.Now().UnixMilli(), nil, []byte("v"))
	}
	built, err := builder.Build()
	n.c.must(err)
	n.lead(built)
	n.log.SetHighWatermark(n.log.LogEndOffset())
}

func TestReplicasThatWereCompactedApartAgreeWithTheBucket(t *testing.T) {
	for _, last := range []struct {
		name             string
		uploaded, theirs []int64
	}{
		{"cleaned in the bucket", []int64{3}, []int64{2, 3}},
		{"cleaned in the log", []int64{2, 3}, []int64{3}},
		{"removed from the log", []int64{2, 3}, nil},
	} {
		for _, election := range []string{"clean", "unclean"} {
			t.Run(last.name+", "+election, func(t *testing.T) {
				c := newSimCluster(t, 2, simTopic)
				c.leader.appendOffsets(0, 0, 1)
				c.leader.appendOffsets(2, last.uploaded...)
				c.wantTiered(4)
				n := c.nodes[1]
				n.appendOffsets(0, 0, 1)
				if last.theirs != nil {
					n.appendOffsets(2, last.theirs...)
				}
				n.appendOffsets(4, 4, 5)
				n.inSync = election == "clean"
				c.elect(n)
				c.wantTiered(6)
			})
		}
	}
}

func TestAFollowerThatIsBehindTheBucketFreesItsDisk(t *testing.T) {
	c := newSimCluster(t, 2, simTopic)
	follower := c.nodes[1]
	c.write(22)
	for range 20 {
		c.leader.produce(record.BuilderOptions{}, 1)
	}
	c.commit()
	c.wantTiered(42)
	c.must(follower.rest())
	if r := follower.report(); r.TieredEnd != 20 || r.LocalStart == 0 || r.LocalStart > 20 || r.Start != 0 {
		t.Errorf("with 22 records, the follower reports %+v", r)
	}
}

func TestAFencedLeaderThatAwaitsTheBucketSaysThatItIsOffline(t *testing.T) {
	c := newSimCluster(t, 1, simTopic)
	n := c.leader
	c.tierAll(10)
	comeBack := c.backUp()
	for range 3 {
		c.elect(n)
	}
	c.tierAll(5)
	n.inSync = false
	comeBack()
	_ = n.rest() // the report has the error
	r := n.report()
	if n.serves() || r.Cause != tiering.Fenced || !strings.Contains(r.Detail, "is offline") || !strings.HasSuffix(r.Detail, wayOut) {
		t.Errorf("%+v", r)
	}
}
