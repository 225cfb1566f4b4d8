package rig

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

// Ports for processes under test are below the range for outgoing connections
// (ip_local_port_range, from 32768 on Linux). Many clients connect during the tests,
// and none of them may get the port of a server that is being restarted. Test binaries
// run in parallel, so each takes blocks of ports and holds a file lock on each block
// until it ends.
const (
	firstPort = 12000
	lastPort  = 32000
	blockLen  = 32
)

var ports struct {
	mu       sync.Mutex
	next     int // next port of the current block
	end      int // end of that block
	block    int // number of the next block to try
	started  bool
	reserved []*os.File // locked files of the blocks; the locks end with the process
}

// FreePorts returns the first of n consecutive loopback ports that nothing listens on. No other
// test process takes them while this one runs. n is at most 32.
func FreePorts(n int) (int, error) {
	ports.mu.Lock()
	defer ports.mu.Unlock()
	if n < 1 || n > blockLen {
		return 0, fmt.Errorf("%d ports in a row: at most %d", n, blockLen)
	}
	for range (lastPort - firstPort) / blockLen {
		for ports.next+n <= ports.end {
			port := ports.next
			if taken := firstTaken(port, n); taken >= 0 {
				ports.next = taken + 1
				continue
			}
			ports.next = port + n
			return port, nil
		}
		if err := reserveBlock(); err != nil {
			return 0, err
		}
	}
	return 0, fmt.Errorf("no %d free ports in a row between %d and %d", n, firstPort, lastPort)
}

// firstTaken returns the first of n ports that something listens on, or -1.
func firstTaken(port, n int) int {
	for p := port; p < port+n; p++ {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", p))
		if err != nil {
			return p
		}
		l.Close()
	}
	return -1
}

// reserveBlock takes the next block that no other process has locked.
func reserveBlock() error {
	const blocks = (lastPort - firstPort) / blockLen
	dir := filepath.Join(os.TempDir(), fmt.Sprintf("tidemark-test-ports-%d", os.Getuid()))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if !ports.started {
		ports.started, ports.block = true, os.Getpid()%blocks
	}
	for range blocks {
		block := ports.block
		ports.block = (ports.block + 1) % blocks
		f, err := os.OpenFile(filepath.Join(dir, fmt.Sprint(block)), os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			return err
		}
		if syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
			f.Close()
			continue
		}
		ports.reserved = append(ports.reserved, f)
		ports.next = firstPort + block*blockLen
		ports.end = ports.next + blockLen
		return nil
	}
	return fmt.Errorf("all blocks of test ports are held by other processes (%s)", dir)
}
