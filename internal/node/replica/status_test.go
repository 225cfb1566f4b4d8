package replica

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/replica/partition"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestRestartedReplicaReportsWhereItsLastEpochBegins(t *testing.T) {
	r := newRig(t, vfs.NewMem()).start()
	defer r.stop(true)
	id := topicID(1)
	r.topic("t", id, 1, 0)
	r.mustProduce(-1, tpID("t", id, 0), batchOf(t, 1, "a", "b"))
	r.changeLeader(id, 0, self)
	r.mustProduce(-1, tpID("t", id, 0), batchOf(t, 1, "c"))
	r.changeLeader(id, 0, self) // an epoch without records
	crash := recordschema.NewPartitionChange()
	crash.TopicID = id
	crash.Leader = partition.NoLeader
	crash.ISR = []int32{}
	crash.Restarted = []int32{self}
	r.apply(crash)
	want := Candidacy{LeaderEpoch: 3, LastEpoch: 1, EpochStart: 2, LogEnd: 3}
	if got := r.m.Reports(); len(got) != 1 || got[0].Candidacy == nil || *got[0].Candidacy != want {
		t.Errorf("the reports are %+v, want one with %+v", got, want)
	}
}
