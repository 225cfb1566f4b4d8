package incidents

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// pid returns the process id of a node.
func (s *site) pid(node int) int {
	s.t.Helper()
	if s.kafka == nil {
		return s.nodes[node-1].Pid()
	}
	text, err := os.ReadFile(filepath.Join(s.kafka.Dir, fmt.Sprint(node), "pid"))
	s.must(err)
	pid, err := strconv.Atoi(strings.TrimSpace(string(text)))
	s.must(err)
	return pid
}

// address returns where a node serves clients.
func (s *site) address(node int) string { return strings.Split(s.cluster().Bootstrap(), ",")[node-1] }

// answers reports whether a node accepts connections.
func (s *site) answers(node int) bool {
	conn, err := net.DialTimeout("tcp", s.address(node), 10*time.Second)
	if err == nil {
		conn.Close()
	}
	return err == nil
}
