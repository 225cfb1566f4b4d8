package wire

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// KeyBackup is the key of Tidemark's own API by which one broker leads the others through a restore point. ApiVersions does
// not list it. docs/formats/restore-points.md has the bytes.
const KeyBackup int16 = 20_002

// backupAPI has the methods that kmsg wants of a request and a response. There is only version 0.
type backupAPI struct{ raftAPI }

func (backupAPI) Key() int16 { return KeyBackup }

// BackupStep says what a broker shall do for an attempt.
type BackupStep int8

// The steps, in their order.
const (
	// BackupPrepare ends any other attempt. It also opens the connection, so that the hold need not wait for that.
	BackupPrepare BackupStep = iota
	BackupHold
	BackupRelease
	// BackupUpload has a share the first time, and is repeated without one while the answer is pending.
	BackupUpload
	BackupEnd
)

// BackupRequest is one step of an attempt.
type BackupRequest struct {
	backupAPI
	Attempt uint64
	Step    BackupStep
	Share   []byte
	// Notes may be nil. They come last, where a release that does not know them reads no further.
	Notes []byte
}

// ResponseKind implements kmsg.Request.
func (*BackupRequest) ResponseKind() kmsg.Response { return &BackupResponse{} }

// AppendTo implements kmsg.Request.
func (r *BackupRequest) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt64(dst, int64(r.Attempt))
	dst = kbin.AppendInt8(dst, int8(r.Step))
	return append(kbin.AppendNullableBytes(dst, r.Share), r.Notes...)
}

// ReadFrom implements kmsg.Request. The share points into src.
func (r *BackupRequest) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.Attempt = uint64(b.Int64())
	r.Step = BackupStep(b.Int8())
	r.Share = b.NullableBytes()
	r.Notes = append([]byte(nil), b.Src...)
	if err := b.Complete(); err != nil {
		return fmt.Errorf("%w: a request for a restore point: %w", ErrMalformed, err)
	}
	return nil
}

// BackupResponse answers a step.
type BackupResponse struct {
	backupAPI
	ErrorCode    int16
	ErrorMessage *string
	// MetadataOffset is that of the newest metadata that the broker has applied.
	MetadataOffset int64
	// Share answers BackupUpload. It is nil while the broker is at work.
	Share []byte
	// Notes are like those of the request.
	Notes []byte
}

// RequestKind implements kmsg.Response.
func (*BackupResponse) RequestKind() kmsg.Request { return &BackupRequest{} }

// AppendTo implements kmsg.Response.
func (r *BackupResponse) AppendTo(dst []byte) []byte {
	dst = kbin.AppendInt16(dst, r.ErrorCode)
	dst = kbin.AppendNullableString(dst, r.ErrorMessage)
	dst = kbin.AppendInt64(dst, r.MetadataOffset)
	return append(kbin.AppendNullableBytes(dst, r.Share), r.Notes...)
}

// ReadFrom implements kmsg.Response. The share points into src.
func (r *BackupResponse) ReadFrom(src []byte) error {
	b := kbin.Reader{Src: src}
	r.ErrorCode = b.Int16()
	r.ErrorMessage = b.NullableString()
	r.MetadataOffset = b.Int64()
	r.Share = b.NullableBytes()
	r.Notes = append([]byte(nil), b.Src...)
	return b.Complete()
}
