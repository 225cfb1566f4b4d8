//go:build !race

package socket

import (
	"syscall"
	"unsafe"
)

// maxCallBytes keeps a call short, because the garbage collector cannot stop the world during it.
const maxCallBytes = 512 << 10

// Read reads from a descriptor that never blocks. It returns syscall.EAGAIN if there is nothing to read.
func Read(fd uintptr, b []byte) (int, error) { return call(syscall.SYS_READ, fd, b) }

func write(fd uintptr, b []byte) (int, error) { return call(syscall.SYS_WRITE, fd, b) }

func call(number, fd uintptr, b []byte) (int, error) {
	for {
		n, _, errno := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(min(len(b), maxCallBytes)))
		if errno == 0 {
			return int(n), nil
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}
