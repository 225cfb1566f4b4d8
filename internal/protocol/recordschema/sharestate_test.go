package recordschema

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func FuzzShareState(f *testing.F) {
	notes := types.QueueNotes{Serial: 1, GivenUp: 1, Losses: []types.QueueLoss{{First: 3, Last: 3, Reason: types.LossRejected}}}
	f.Add(notes.Append(nil))
	f.Add(AppendShareStateKey(nil, ShareUpdateType, types.QueueKey{Group: "g", Partition: 3}))
	f.Add(AppendConsumerGroupValue(nil, &ShareSnapshotValue{ShareUpdateValue: ShareUpdateValue{Batches: []StateBatch{{1, 2, Archived, 5}}, Notes: notes.Append(nil)}}))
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
		if n, err := types.ParseQueueNotes(b); err == nil {
			if back, err := types.ParseQueueNotes(n.Append(nil)); err != nil || !reflect.DeepEqual(back, n) {
				t.Errorf("%+v comes back as %+v: %v", n, back, err)
			}
		}
	})
}
