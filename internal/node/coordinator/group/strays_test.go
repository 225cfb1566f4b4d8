package group

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/coordinator/group/classic"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestAMembershipThatIsTooLargeMovesWithoutItsMembers(t *testing.T) {
	v := kmsg.GroupMetadataValue{
		Version: 3, ProtocolType: "consumer", Generation: 7, Protocol: new("range"), Leader: new("m"),
		Members: []kmsg.GroupMetadataValueMember{{MemberID: "m", Assignment: make([]byte, 2000)}},
	}
	e := NewExcerpt(func(string) bool { return true })
	if err := e.Replay(0, -1, classic.Key("g"), v.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	for maxBytes, members := range map[int]int{1000: 0, 3000: 1} {
		records := NewShard(Config{}).AdoptMembership("g", e, maxBytes).Records
		var got kmsg.GroupMetadataValue
		if len(records) != 1 || got.ReadFrom(records[0].Value) != nil || got.Generation != 7 || len(got.Members) != members {
			t.Errorf("within %d bytes: %d records, %+v", maxBytes, len(records), got)
		}
	}
}

// FuzzExcerpt: a record of any content leaves at most its own group, and a tombstone removes it.
func FuzzExcerpt(f *testing.F) {
	r := offsetRecord("g", types.TopicPartition{Topic: "t"}, Offset{ExpireTimeMs: expireByRetention})
	f.Add(r.Key, r.Value)
	f.Add(classic.Key("g"), []byte{0, 3})
	f.Add([]byte{0, 3, 0xff, 0xff}, []byte{1})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		e := NewExcerpt(func(string) bool { return true })
		if e.Replay(0, -1, key, value) != nil {
			return
		}
		if _, id, _ := groupOfKey(key); len(e.Groups()) > 0 && !slices.Equal(e.Groups(), []string{id}) {
			t.Errorf("a record of %q made the groups %q", id, e.Groups())
		}
		if err := e.Replay(1, -1, key, nil); err != nil || len(e.Groups()) > 0 {
			t.Errorf("after its tombstone: %q, %v", e.Groups(), err)
		}
	})
}
