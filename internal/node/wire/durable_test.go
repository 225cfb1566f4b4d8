package wire

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDurableOffsetBytes(t *testing.T) {
	var tags kmsg.Tags
	if got := DurableOffset(&tags); got != -1 {
		t.Errorf("without the field: %d", got)
	}
	SetDurableOffset(&tags, 258)
	want := []byte{0x9a, 0x4e, 8, 0, 0, 0, 0, 0, 0, 1, 2}
	if got := tags.AppendEach(nil); !bytes.Equal(got, want) || DurableOffset(&tags) != 258 {
		t.Errorf("%x reads as %d, want %x and 258", got, DurableOffset(&tags), want)
	}
}

// FuzzDurableOffset: a damaged field must not read as "not reported", because the leader
// would then count the follower's page cache.
func FuzzDurableOffset(f *testing.F) {
	f.Add(bytes.Repeat([]byte{0xff}, 8))
	f.Add([]byte{1})
	f.Fuzz(func(t *testing.T, value []byte) {
		var tags kmsg.Tags
		tags.Set(durableTag, value)
		if got := DurableOffset(&tags); got < 0 {
			t.Errorf("%x reads as %d", value, got)
		}
	})
}
