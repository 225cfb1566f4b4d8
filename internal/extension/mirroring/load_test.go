package mirroring

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func FuzzLoadIn(f *testing.F) {
	f.Add([]byte("{\"topic\":\"a\\nb\",\"start\":3}\nbatches\nwith a line break"))
	f.Add([]byte("{}"))
	f.Fuzz(func(t *testing.T, field []byte) {
		req := kmsg.NewPtrWriteTxnMarkersRequest()
		req.UnknownTags.Set(LoadTag, field)
		load, ok := LoadIn(req)
		if !ok || len(load.Topic)+len(load.TopicID) > 500 {
			return
		}
		if again, _ := LoadIn(load.Request()); !reflect.DeepEqual(load, again) {
			t.Errorf("%+v is read back as %+v", load, again)
		}
	})
}

func TestOnlyAStoppedMirrorOfAPointIsBeingRestored(t *testing.T) {
	for s, want := range map[Settings]bool{
		{Source: PointSource(17), State: Stopped}:   true,
		{Source: PointSource(17), State: Following}: false,
		{Source: "17", State: Stopped}:              false,
		{Source: "restore-point.a", State: Stopped}: false,
	} {
		if at, got := s.RestorePointMs(); got != want || got && at != 17 {
			t.Errorf("%+v: %d, %t", s, at, got)
		}
	}
}
