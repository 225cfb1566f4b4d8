package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestTwoVotersGetAWarningThatDoesNotFailTheCheck(t *testing.T) {
	q := &cluster.Quorum{Leader: 1}
	for id := int32(1); id <= 3; id++ {
		q.Voters = append(q.Voters, id)
		q.Replicas = append(q.Replicas, cluster.QuorumReplica{ID: id, LastCaughtUpMs: time.Now().Add(time.Hour).UnixMilli()})
		var out strings.Builder
		err := conclude(&app.App{Out: &out, Err: &out}, &description{Quorum: q}, true)
		if err != nil || strings.Contains(out.String(), "warning: the metadata quorum has two voters") != (id == 2) {
			t.Errorf("%d voters: %v\n%s", id, err, &out)
		}
	}
}
