package peer

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// These are the names of NATS JetStream in the results. By default it fsyncs every two minutes.
const (
	NATS       = "NATS JetStream"
	NATSAlways = "NATS JetStream, sync always"
)

// NATSServer is one nats-server with JetStream. It listens on loopback, and connects to nothing.
type NATSServer struct {
	addr, dir string
	p         rig.Process
}

// StartNATS starts program on a new directory below dir, and waits until it greets a client. With
// always, it fsyncs each message before it acknowledges it.
func StartNATS(program, dir string, always bool) (*NATSServer, error) {
	dir, err := os.MkdirTemp(dir, "nats-")
	if err != nil {
		return nil, err
	}
	n := &NATSServer{addr: fmt.Sprintf("127.0.0.1:%d", freePort()), dir: dir}
	sync := ""
	if always {
		sync = "sync_interval: always\n"
	}
	file := filepath.Join(dir, "nats.conf")
	if err := os.WriteFile(file, fmt.Appendf(nil, "listen: %q\njetstream {\nstore_dir: %q\n%s}\n", n.addr, dir, sync), 0o644); err != nil {
		return nil, err
	}
	if err := n.p.Exec(program, "--config", file); err != nil {
		return nil, err
	}
	if err := n.p.AwaitAnswer(time.Minute, n.greets); err != nil {
		n.Stop()
		return nil, err
	}
	return n, nil
}

func (n *NATSServer) greets(deadline time.Time) bool {
	c, err := net.DialTimeout("tcp", n.addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(deadline)
	_, err = io.ReadFull(c, make([]byte, len("INFO")))
	return err == nil
}

// URL returns the address for clients.
func (n *NATSServer) URL() string { return "nats://" + n.addr }

// Stop kills the server and removes its directory.
func (n *NATSServer) Stop() {
	n.p.Kill()
	_ = os.RemoveAll(n.dir)
}
