package server

import (
	"net"
	"os"
)

// tellSystemd sends a state, such as READY=1, to the service manager that started this
// process. A unit with Type=notify then counts as started when clients are served, not
// when the process exists. Without such a manager there is nobody to tell.
func (s *Server) tellSystemd(state string) {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" || s.isGuest {
		return
	}
	c, err := net.Dial("unixgram", socket) // a leading @ means an abstract socket, for net as for systemd
	if err == nil {
		_, err = c.Write([]byte(state))
		_ = c.Close()
	}
	if err != nil {
		s.log.Warn("systemd was not told about "+state+"; it may restart the service", "error", err)
	}
}
