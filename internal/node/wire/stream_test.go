package wire

import (
	"bytes"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

var (
	streamedKey = types.PartitionKey{TopicID: types.UUID{15: 1}, Partition: 2}
	someAck     = &StreamAck{Frames: 5, DelayUs: 300, ReadsPacks: true, Left: []types.PartitionKey{streamedKey}, Positions: []StreamPosition{{
		PartitionKey: streamedKey, Generation: 3, LeaderEpoch: 4, LastEpoch: 4, Offset: 9, Durable: 8, LogStart: 1, MaxBytes: 256,
		AwaitsHighWatermark: true,
	}}}
	someEntry = StreamEntry{
		PartitionKey: streamedKey, Generation: 3, LeaderCompacts: true, From: 9, To: 10, HighWatermark: 8, LogStart: 1, Records: []byte{7},
	}
	somePointer = StreamEntry{
		PartitionKey: streamedKey, Pointer: PackPointer{Pack: PackID{TimeMs: 1, Random: 2}, Position: 3, SizeBytes: 4, CRC: 5},
	}
)

func frameWith(entries ...StreamEntry) (b []byte) {
	var frame Payload
	for _, e := range entries {
		var records Payload
		records.BorrowBytes(e.Records)
		AppendStreamEntry(&frame, &e, &records)
	}
	for c := range frame.Chunks() {
		b = append(b, c.Bytes...)
	}
	return b
}

// TestStreamGolden has the layouts of docs/formats/replication.md.
func TestStreamGolden(t *testing.T) {
	const key = "00000000000000000000000000000001 00000002"
	header := AppendRequestHeader(nil, RequestHeader{Key: KeyStream, ClientID: "r"})
	for want, got := range map[string][]byte{
		"4e23 0000 00000000 0001 72 00000002 0000000000000016 000001f4 00a00000": (&StreamRequest{
			ReplicaID: 2, ReplicaEpoch: 22, HeartbeatMs: 500, MaxBytes: 10 << 20,
		}).AppendTo(header),
		"001f": (&StreamResponse{ErrorCode: 31}).AppendTo(nil),
		"0000000000000005 0000012c 01 00000000 00000001" + key + "00000003 00000004 00000004 0000000000000009 0000000000000008" +
			"0000000000000001 00000100 02 00000001" + key: someAck.AppendTo(nil),
		key + "00000003 0000 02 0000000000000009 000000000000000a 0000000000000008 0000000000000001 00000001 07":            frameWith(someEntry),
		key + "00000000 0000 04" + strings.Repeat("0", 64) + "0000000000000001 0000000000000002 00000003 00000004 00000005": frameWith(somePointer),
	} {
		if hex.EncodeToString(got) != strings.ReplaceAll(want, " ", "") {
			t.Errorf("the bytes are %x, want %s", got, want)
		}
	}
}

func TestStreamMessagesHaveALimit(t *testing.T) {
	keys := make([]types.PartitionKey, MaxStreamPartitions+1)
	for _, ack := range []StreamAck{{Left: keys}, {Positions: make([]StreamPosition, len(keys))}} {
		if err := new(StreamAck).ReadFrom(ack.AppendTo(nil)); !errors.Is(err, ErrTooMany) {
			t.Errorf("an acknowledgement: %v", err)
		}
	}
	if _, err := ReadStreamFrame(nil, frameWith(make([]StreamEntry, len(keys))...)); !errors.Is(err, ErrTooMany) {
		t.Errorf("a frame: %v", err)
	}
}

func FuzzStream(f *testing.F) {
	f.Add(someAck.AppendTo(nil))
	f.Add(frameWith(someEntry, somePointer))
	f.Fuzz(func(t *testing.T, b []byte) {
		var req StreamRequest
		if req.ReadFrom(b) == nil && !bytes.HasPrefix(b, req.AppendTo(nil)) {
			t.Errorf("%x is read as %+v", b, req)
		}
		var ack, same StreamAck
		if ack.ReadFrom(b) == nil && (same.ReadFrom(ack.AppendTo(nil)) != nil || !cmp.Equal(ack, same, cmpopts.EquateEmpty())) {
			t.Errorf("%+v is read again as %+v", ack, same)
		}
		if entries, err := ReadStreamFrame(nil, b); err == nil {
			if again, err := ReadStreamFrame(nil, frameWith(entries...)); err != nil || !cmp.Equal(entries, again, cmpopts.EquateEmpty()) {
				t.Errorf("%+v is read again as %+v: %v", entries, again, err)
			}
		}
	})
}
