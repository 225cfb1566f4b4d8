package rig

import (
	"fmt"
	"net"
	"testing"
)

// TestPortsAreGivenOnce: no port is given out twice, consecutive ports do not overlap,
// and ports in use are left out.
func TestPortsAreGivenOnce(t *testing.T) {
	port, err := FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	busy, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port+1))
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	seen := map[int]bool{busy.Addr().(*net.TCPAddr).Port: true}
	for i := range 60 {
		n := 1 + i%3
		first, err := FreePorts(n)
		if err != nil {
			t.Fatal(err)
		}
		for p := first; p < first+n; p++ {
			if seen[p] {
				t.Fatalf("port %d was given twice, or something listens on it", p)
			}
			if p < firstPort || p >= lastPort {
				t.Fatalf("port %d is out of range", p)
			}
			seen[p] = true
		}
	}
}
