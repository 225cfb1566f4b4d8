package volume

import (
	"encoding/binary"
	"fmt"
)

// These are from the kernel's include/uapi/linux/fuse.h, in version 7.31 of the protocol.
const (
	opForget      = 2
	opGetattr     = 3
	opOpen        = 14
	opRead        = 15
	opWrite       = 16
	opInit        = 26
	opInterrupt   = 36
	opBatchForget = 42

	requestHeadBytes = 40
	transferBytes    = 40 // of fuse_read_in and of fuse_write_in
	answerHeadBytes  = 16

	asyncRead     = 1 << 0
	bigWrites     = 1 << 5
	asyncDirectIO = 1 << 15
	hasMaxPages   = 1 << 22
	openDirectIO  = 1 << 0
)

// maxOperationBytes is the most that counts as one operation, as on a gp3.
const maxOperationBytes = 256 << 10

var native = binary.NativeEndian

// request is a message from the kernel. Only reads and writes have more than the code and the id.
type request struct {
	code uint32
	operation
	data []byte
}

// parseRequest reads a message about a file of fileBytes.
func parseRequest(b []byte, fileBytes int64) (request, error) {
	if len(b) < requestHeadBytes {
		return request{}, fmt.Errorf("a FUSE request has only %d bytes", len(b))
	}
	r := request{code: native.Uint32(b[4:])}
	r.id = native.Uint64(b[8:])
	if r.code != opRead && r.code != opWrite {
		return r, nil
	}
	body := b[requestHeadBytes:]
	if len(body) < transferBytes {
		return request{}, fmt.Errorf("a FUSE read or write has only %d bytes", len(b))
	}
	r.offset = int64(native.Uint64(body[8:]))
	r.bytes = int64(native.Uint32(body[16:]))
	r.write = r.code == opWrite
	r.data = body[transferBytes:]
	if r.offset < 0 || r.offset > fileBytes-r.bytes || r.write && int64(len(r.data)) != r.bytes {
		return request{}, fmt.Errorf("a FUSE request for %d bytes at %d does not fit", r.bytes, r.offset)
	}
	return r, nil
}

// initAnswer is a fuse_init_out that lets the loop device have many large operations under way.
func initAnswer() []byte {
	b := make([]byte, 64)
	native.PutUint32(b[0:], 7)
	native.PutUint32(b[4:], 31)
	native.PutUint32(b[12:], asyncRead|bigWrites|asyncDirectIO|hasMaxPages)
	native.PutUint16(b[16:], maxWaiting) // max_background
	native.PutUint16(b[18:], maxWaiting) // congestion_threshold
	native.PutUint32(b[20:], maxOperationBytes)
	native.PutUint16(b[28:], 256) // max_pages
	return b
}

// attrAnswer is a fuse_attr_out for a regular file.
func attrAnswer(fileBytes int64) []byte {
	b := make([]byte, 104)
	native.PutUint64(b[0:], 1<<30) // seconds for which it is valid
	native.PutUint64(b[16:], 1)    // inode
	native.PutUint64(b[24:], uint64(fileBytes))
	native.PutUint32(b[76:], 0o100600)
	native.PutUint32(b[80:], 1) // links
	return b
}

// openAnswer is a fuse_open_out that keeps the file out of the page cache.
func openAnswer() []byte {
	b := make([]byte, 16)
	native.PutUint32(b[8:], openDirectIO)
	return b
}
