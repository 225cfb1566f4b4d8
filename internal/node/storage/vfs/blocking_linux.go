package vfs

import (
	"syscall"
	_ "unsafe" // for go:linkname
)

// The runtime keeps these two for other programs, gVisor among them (go.dev/issue/67401).

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// blockingCall makes a system call, and tells Go's scheduler beforehand that it will block.
//
// Otherwise the thread keeps its processor until the runtime's monitor has seen it twice in the same call.
// A monitor that has had nothing to do looks only every 10 ms, and so never sees that of calls which take
// one. As many fsyncs as there are cores then stop all other goroutines, the further fsyncs too.
//
// The stack must not grow between the two calls of the runtime.
//
//go:nosplit
//go:norace
func blockingCall(number, a1, a2, a3, a4 uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(number, a1, a2, a3, a4, 0, 0)
	exitsyscall()
	return errno
}

func fdatasync(fd uintptr) syscall.Errno { return blockingCall(syscall.SYS_FDATASYNC, fd, 0, 0, 0) }
