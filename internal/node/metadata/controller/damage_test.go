package controller

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// FuzzDamage checks that a field which cannot be read leaves a broker intact nowhere.
func FuzzDamage(f *testing.F) {
	for _, seed := range []string{`{"previous_broker_epoch":7,"partitions":{"t":[0,-1,9]}}`, `{"previous_broker_epoch":7}`, `{"partitions":7}`, `null`, ``, `{"directories":["x"],"elsewhere":{}}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, field []byte) {
		req := &kmsg.BrokerRegistrationRequest{Version: 4, PreviousBrokerEpoch: -1, LogDirs: [][16]byte{{1}}}
		req.UnknownTags.Set(damageTag, field)
		stop := lastStopOf(req, &image.Broker{Epoch: 7})
		if stop.damage.isEmpty() {
			if stop.clean || stop.intactDirs != nil {
				t.Fatalf("%q names no partition, and gives %+v", field, stop)
			}
			return
		}
		var again kmsg.Tags
		stop.damage.Set(&again)
		if got, ok := damageIn(&again); ok && !cmp.Equal(got, stop.damage, cmpopts.EquateEmpty()) {
			t.Fatalf("%+v came back as %+v", stop.damage, got)
		}
	})
}

// A controller that reads only "partitions" must find none, or it would trust the damaged directory.
func TestTheDamageOfADirectoryGolden(t *testing.T) {
	var tags kmsg.Tags
	NewDamage(-1, []types.TopicPartition{{Topic: "clicks"}}, types.UUID{7}).Set(&tags)
	const golden = `{"previous_broker_epoch":-1,"partitions":null,"directories":["BwAAAAAAAAAAAAAAAAAAAA"],"elsewhere":{"clicks":[0]}}`
	if got, _ := apis.FindTag(&tags, damageTag); string(got) != golden {
		t.Errorf("got %s, want %s", got, golden)
	}
}
