package recordschema

import (
	"bytes"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func FuzzShareState(f *testing.F) {
	f.Add(AppendShareStateKey(nil, ShareUpdateType, types.QueueKey{Group: "g", Partition: 3}))
	f.Add(AppendConsumerGroupValue(nil, &ShareSnapshotValue{ShareUpdateValue: ShareUpdateValue{Batches: []StateBatch{{1, 2, Archived, 5}}, Notes: []byte("notes")}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		if kind, k, err := ParseShareStateKey(b); err == nil && k.Group != "" && !bytes.Equal(AppendShareStateKey(nil, kind, k), b) {
			t.Errorf("the key %x reads as %v", b, k)
		}
		var v, again ShareSnapshotValue
		if ParseConsumerGroupValue(b, &v) == nil {
			once := AppendConsumerGroupValue(nil, &v)
			if err := ParseConsumerGroupValue(once, &again); err != nil || !bytes.Equal(AppendConsumerGroupValue(nil, &again), once) {
				t.Errorf("%+v comes back as %+v: %v", v, again, err)
			}
		}
	})
}
