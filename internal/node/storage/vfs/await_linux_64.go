//go:build linux && (amd64 || arm64)

package vfs

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// awaitWrite is sync_file_range as a blockingCall. Other architectures pass its arguments differently.
func awaitWrite(fd uintptr, pos, n int64) error {
	if errno := blockingCall(unix.SYS_SYNC_FILE_RANGE, fd, uintptr(pos), uintptr(n), writeAndWait); errno != 0 {
		return errno
	}
	return nil
}

// discarded is written by the kernel and never read. It is no local variable, because those may move.
var discarded byte

// awaitPage reads one byte, as a blockingCall.
func awaitPage(fd uintptr, pos int64) {
	_ = blockingCall(unix.SYS_PREAD64, fd, uintptr(unsafe.Pointer(&discarded)), 1, uintptr(pos)) // see Prefetch
}
