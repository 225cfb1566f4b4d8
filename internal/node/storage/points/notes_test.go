package points

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/tier"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

func TestNotesAndOriginsThatAnOlderReleaseHasRestoredDoNotCount(t *testing.T) {
	origin := Origin{ClusterID: "second", Source: "first", Point: "name"}
	p := &tier.Point{ClusterID: "second", Metadata: [][]byte{recordschema.AppendFrame(nil, origin.Record())}}
	Notes{Settings: map[string]string{"log.retention.ms": "-1"}}.AddTo(p)
	if got, _ := OriginOf(p); got != origin || NotesOf(p).Settings["log.retention.ms"] != "-1" {
		t.Errorf("the point says %+v and %+v", got, NotesOf(p))
	}
	if records, err := Records(p); len(records) != 1 {
		t.Errorf("a restore gets %v, %v", records, err)
	}
	p.ClusterID = "third"
	p.Name.Random++
	if got, has := OriginOf(p); has || NotesOf(p).Settings != nil {
		t.Errorf("a point of the next cluster says %+v and %+v", got, NotesOf(p))
	}
}
