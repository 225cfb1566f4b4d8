package record

import (
	"encoding/hex"
	"testing"
)

func TestGoldenPlaceholder(t *testing.T) {
	const want = "0000000000000005" + "00000031" + "00000003" + "02" + "cd91d97a" + "0000" + "00000006" +
		"0000000000000000" + "ffffffffffffffff" + "ffffffffffffffff" + "ffff" + "ffffffff" + "00000000"
	b := NewPlaceholder(5, 12, 3)
	if got := hex.EncodeToString(b); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	if err := b.Verify(); err != nil || !b.IsPlaceholder() {
		t.Errorf("it is a placeholder: %t, and verifies with: %v", b.IsPlaceholder(), err)
	}
	if Batch(AppendEmpty(nil, b)).IsPlaceholder() || b[:HeaderSize-1].IsPlaceholder() {
		t.Error("an empty batch of a compaction, or a part of a header, passes for a placeholder")
	}
}
