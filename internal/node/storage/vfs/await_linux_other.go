//go:build linux && !amd64 && !arm64

package vfs

import "golang.org/x/sys/unix"

func awaitWrite(fd uintptr, pos, n int64) error {
	return unix.SyncFileRange(int(fd), pos, n, writeAndWait)
}

func awaitPage(fd uintptr, pos int64) {
	_, _ = unix.Pread(int(fd), make([]byte, 1), pos) // see Prefetch
}
