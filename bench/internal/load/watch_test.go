package load

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestUpsetsOfABrokerThatIsFencedAndReturns(t *testing.T) {
	state := func(leader int32, up ...int32) view {
		return view{brokers: up, partitions: map[partitionKey]kmsg.MetadataResponseTopicPartition{{"t", 0}: {Leader: leader, ISR: up}}}
	}
	var got Upsets
	var before view
	for _, now := range []view{state(1, 1, 2, 3), state(-1, 2, 3), state(2, 2, 3), state(2, 1, 2, 3)} {
		got.count(before, now)
		before = now
	}
	if want := (Upsets{Fencings: 1, Elections: 1, Shrinks: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestARecordWithoutAcknowledgementCountsAsSlow(t *testing.T) {
	at := func(seconds int64) time.Time { return time.Unix(seconds, 0) }
	w := Window{Seen: at(20), Records: []Sent{{at(1), at(5)}, {at(6), at(7)}}}
	if got := w.SlowUntil(2 * time.Second); !got.Equal(at(5)) {
		t.Errorf("slow until %v", got)
	}
	w.Records = append(w.Records, Sent{Due: at(8)})
	if got := w.SlowUntil(2 * time.Second); !got.Equal(at(20)) || w.Waits().Max() != 12*time.Second || w.Unacked() != 1 {
		t.Errorf("slow until %v, for at most %v", got, w.Waits().Max())
	}
}
