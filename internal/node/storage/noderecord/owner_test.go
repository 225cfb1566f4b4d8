package noderecord

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestTheRecordCorrectsOnlyAnOwnerThatIsProvablyWrong(t *testing.T) {
	own := types.UUID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}
	sibling, foreign, flipped := types.UUID{40}, types.UUID{50}, own
	flipped[3] ^= 1
	r := Record{Directory: own, Node: Node{ClusterID: "cluster", Directories: []Directory{{ID: own}, {ID: sibling}}}}
	ours, siblings, kafkas := Checkpoint{Stamp(own, 3): 0}, Checkpoint{Stamp(sibling, 3): 0}, Checkpoint{}
	for name, c := range map[string]struct {
		found  Owner
		points Checkpoint
		want   bool
	}{
		"as recorded":                          {Owner{"cluster", own}, ours, false},
		"gone":                                 {Owner{}, ours, true},
		"gone, with the checkpoints":           {Owner{}, nil, true},
		"gone, after Apache Kafka has run":     {Owner{}, kafkas, false},
		"a flipped bit in the directory id":    {Owner{"cluster", flipped}, ours, true},
		"a flipped bit in the cluster id":      {Owner{"clustes", own}, ours, true},
		"another cluster":                      {Owner{"another", own}, ours, false},
		"a new directory id":                   {Owner{"cluster", foreign}, ours, false},
		"the file of the other disk":           {Owner{"cluster", sibling}, ours, true},
		"the record is that of the other disk": {Owner{"cluster", sibling}, siblings, false},
		"either may be that of the other disk": {Owner{"cluster", sibling}, nil, false},
	} {
		if got := r.Corrects(c.found, Checkpoints{RecoveryPoints: c.points}); got != c.want {
			t.Errorf("%s: corrected: %v", name, got)
		}
	}
}
