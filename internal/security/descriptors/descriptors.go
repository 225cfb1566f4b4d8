package descriptors

import (
	"net"
	"syscall"
)

// maxKept limits how many descriptors are kept for files when ulimit -n is high.
const maxKept = 256

// Limit returns ulimit -n, which Go has raised to its hard limit at start.
func Limit() uint64 {
	var l syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &l); err != nil {
		return 1 << 62
	}
	return l.Cur
}

// FirstKept returns the lowest descriptor number that is kept for files. limit is the result of Limit.
func FirstKept(limit uint64) uint64 { return limit - min(limit/4, maxKept) }

// Reaches reports whether the descriptor of nc has the number first, or a higher one.
func Reaches(nc net.Conn, first uint64) bool {
	tcp, ok := nc.(*net.TCPConn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	reaches := false
	err = raw.Control(func(fd uintptr) { reaches = uint64(fd) >= first })
	return err == nil && reaches
}
