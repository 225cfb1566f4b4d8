package consume

import "golang.org/x/sys/unix"

// hasUnread reports whether a pipe has bytes that nobody has read.
func hasUnread(fd int) bool {
	n, err := unix.IoctlGetUint32(fd, unix.TIOCINQ)
	return err == nil && n > 0
}
