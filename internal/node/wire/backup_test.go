package wire

import (
	"bytes"
	"encoding/hex"
	"strings"
	"testing"
)

var someStep = &BackupRequest{Attempt: 5, Step: BackupUpload, Share: []byte{8}}

// TestBackupGolden has the examples of docs/formats/restore-points.md.
func TestBackupGolden(t *testing.T) {
	header := AppendRequestHeader(nil, RequestHeader{Key: KeyBackup, CorrelationID: 7, ClientID: "r"})
	for want, got := range map[string][]byte{
		"4e22 0000 00000007 0001 72 0000000000000005 03 00000001 08": someStep.AppendTo(header),
		"0000 ffff 0000000000000009 ffffffff":                        (&BackupResponse{MetadataOffset: 9}).AppendTo(nil),
	} {
		if hex.EncodeToString(got) != strings.ReplaceAll(want, " ", "") {
			t.Errorf("the bytes are %x, want %s", got, want)
		}
	}
}

func FuzzBackup(f *testing.F) {
	f.Add(someStep.AppendTo(nil))
	f.Add((&BackupResponse{Share: []byte{8}}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		var req, sameReq BackupRequest
		if req.ReadFrom(b) == nil && (sameReq.ReadFrom(req.AppendTo(nil)) != nil || !bytes.Equal(req.AppendTo(nil), sameReq.AppendTo(nil))) {
			t.Errorf("%+v is read again as %+v", req, sameReq)
		}
		var resp, sameResp BackupResponse
		if resp.ReadFrom(b) == nil && (sameResp.ReadFrom(resp.AppendTo(nil)) != nil || !bytes.Equal(resp.Share, sameResp.Share)) {
			t.Errorf("%+v is read again as %+v", resp, sameResp)
		}
	})
}
