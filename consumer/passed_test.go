package consumer

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/tidemark-io/tidemark/consumer/beacon"
	"github.com/tidemark-io/tidemark/consumer/internal/startpos"
	"github.com/tidemark-io/tidemark/internal/client/logbounds"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// deleteBelow moves the log start of partition 0.
func (cl *cluster) deleteBelow(t *testing.T, topic string, offset int64) {
	t.Helper()
	var below kadm.Offsets
	below.AddOffset(topic, 0, offset, -1)
	deleted, err := cl.admin(t).DeleteRecords(ctxOf(t), below)
	if err != nil || deleted.Error() != nil {
		t.Fatal(err, deleted.Error())
	}
}

func TestExpiredAndQuarantinedRecordsStayInTheBeaconOfLaterOwners(t *testing.T) {
	for name, lost := range map[string]int64{"retention passes the commit": 60, "healthy": 0} {
		t.Run(name, func(t *testing.T) {
			cl, _ := fake(t)
			topic := cl.topic(t, 1)
			cfg := cl.config(unique(t, "g"), topic)
			cfg.QuarantineTopic = unique(t, "q")
			consumeTo := func(end int64) beacon.Beacon {
				c, _ := start(t, cfg, func(_ context.Context, r Record) Outcome {
					if lost > 0 && r.Offset == 3 {
						return Quarantine("bad")
					}
					return Done
				})
				eventually(t, "the commit is at the end", func() bool {
					at, _ := cl.committed(t, cfg.Group, topic, 0)
					return at == end
				})
				stop(t, c)
				_, text := cl.committed(t, cfg.Group, topic, 0)
				b, err := beacon.Decode(text)
				if err != nil {
					t.Fatal(err)
				}
				return b
			}
			consumeTo(cl.produce(t, topic, 0, 0, 10, 0) + 1)
			cl.produce(t, topic, 0, 10, 70, 0)
			cl.deleteBelow(t, topic, 10+lost)
			consumeTo(80)
			b := consumeTo(cl.produce(t, topic, 0, 80, 1, 0) + 1)
			if b.Expired.Count != lost || b.SetAside.Count != min(lost, 1) {
				t.Errorf("expired %+v, set aside %+v", b.Expired, b.SetAside)
			}
		})
	}
}

func TestLostCountsNoOffsetTwiceAndNoFinishedOne(t *testing.T) {
	for _, c := range []struct {
		name   string
		before beacon.Beacon
		want   int64
	}{
		{"nothing in hand", beacon.Beacon{Effect: 10, Position: 10}, 90},
		{"finished ahead", beacon.Beacon{Effect: 10, Position: 120, Done: beacon.Set{{First: 91, Last: 119}}}, 81},
		{"skipped before", beacon.Beacon{Effect: 10, Position: 95, Queued: 5, Expired: beacon.Tally{Count: 80}}, 10},
		{"the offset was moved", beacon.Beacon{Effect: 50, Position: 99, Done: beacon.Set{{First: 51, Last: 98}}}, 90},
		{"copied from another topic", beacon.Beacon{Effect: 10, Done: beacon.Set{{First: 51, Last: 98}}, TopicID: "other"}, 90},
	} {
		bg := begin{committed: 10, logStart: 100, d: startpos.Decision{Expired: 90}, hasBeacon: true, before: c.before}
		bg.topicID = types.UUID{1}
		if got := bg.lost(); got != c.want {
			t.Errorf("%s: %d lost, want %d", c.name, got, c.want)
		}
	}
}

func TestWhatAnAddedPartitionHasLostBeforeItsFirstOwnerIsCounted(t *testing.T) {
	for name, c := range map[string]struct {
		since     int32
		recreated bool
		want      int64
	}{
		"the group is new":                {},
		"it is older than the group":      {since: 2},
		"it was added":                    {since: 1, want: 25},
		"its topic was created once more": {recreated: true, want: 25},
	} {
		b := &bounds{recreated: map[string]bool{"t": c.recreated}, logs: &logbounds.Bounds{
			LogStart:      kadm.ListedOffsets{"t": {1: {Offset: 25}}},
			HighWatermark: kadm.ListedOffsets{"t": {1: {Offset: 60}}},
		}}
		bg := (&loop{cfg: &Config{}}).decide(b, types.TopicPartition{Topic: "t", Partition: 1}, c.since)
		if got := bg.lost(); got != c.want {
			t.Errorf("%s: %d lost, want %d", name, got, c.want)
		}
	}
}
