package wire

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestOnlyTheSlowDiskOfABrokerCounts(t *testing.T) {
	slow, other := types.UUID{1}, types.UUID{2}
	var tags kmsg.Tags
	SetSlowDisks(&tags, SlowDisks{{Dir: slow, MostlyMs: 3000, WorstMs: 6000}})
	for dir, wantMs := range map[types.UUID]int64{slow: 3000, other: 0, types.UnassignedDir: 3000} {
		if got := SlowDisksIn(&tags).Of(dir); got.MostlyMs != wantMs || got.WorstMs != 2*wantMs {
			t.Errorf("the delay of %v is %+v, want %d ms", dir, got, wantMs)
		}
	}
}

func FuzzSlowDisksIn(f *testing.F) {
	f.Add(make([]byte, slowDiskBytes+1))
	f.Fuzz(func(t *testing.T, content []byte) {
		var tags, again kmsg.Tags
		tags.Set(slowDisksTag, content)
		disks := SlowDisksIn(&tags)
		SetSlowDisks(&again, disks)
		if got := SlowDisksIn(&again); len(disks) > maxSlowDisks || !slices.Equal(got, disks) {
			t.Errorf("%v comes back as %v", disks, got)
		}
	})
}
