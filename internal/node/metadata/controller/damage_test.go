package controller

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// FuzzDamage checks that a field which cannot be read leaves a broker intact nowhere.
func FuzzDamage(f *testing.F) {
	for _, seed := range []string{`{"previous_broker_epoch":7,"partitions":{"t":[0,-1,9]}}`, `{"previous_broker_epoch":7}`, `{"partitions":7}`, `null`, ``} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, field []byte) {
		req := &kmsg.BrokerRegistrationRequest{Version: 4, PreviousBrokerEpoch: -1, LogDirs: [][16]byte{{1}}}
		req.UnknownTags.Set(damageTag, field)
		stop := lastStopOf(req, &image.Broker{Epoch: 7})
		if len(stop.damage.Partitions) == 0 {
			if stop.clean || stop.intactDirs != nil {
				t.Fatalf("%q names no partition, and gives %+v", field, stop)
			}
			return
		}
		var again kmsg.Tags
		stop.damage.Set(&again)
		if got, ok := damageIn(&again); ok && !cmp.Equal(got, stop.damage) {
			t.Fatalf("%+v came back as %+v", stop.damage, got)
		}
	})
}
