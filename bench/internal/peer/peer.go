package peer

import (
	"fmt"
	"os"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// These are the names of the systems in the results.
const (
	Strict        = "Tidemark strict"
	Replicated    = "Tidemark replicated"
	Relaxed       = "Tidemark relaxed"
	Kafka         = "Apache Kafka"
	Other         = "the other binary"
	Open          = "open"
	Disk          = "the disk"
	Volume        = "the bare volume"
	Floor         = "the floor"
	FloorInMemory = "the floor without a disk"
	Ceiling       = "ceiling"
	CeilingF      = "ceiling, fdatasync"
	RabbitQ       = "RabbitMQ quorum queue"
	RabbitS       = "RabbitMQ stream"
)

// Peer is a system to measure.
type Peer interface {
	// Name returns the name of the system's column in the results.
	Name() string
	// Settings lists what differs from the system's defaults.
	Settings() []string
	// Exec starts the process on Dir without waiting for it. It returns the time of the
	// start.
	Exec() (time.Time, error)
	// Prepare prepares Dir for the first start, if the system needs that.
	Prepare() error
	// Kill kills the process, and Stop asks it to end.
	Kill()
	Stop()
	Addr() string
	PID() int
	Dir() string

	process() *rig.Process
}

// Start prepares an empty directory, starts the process, and waits until it responds.
func Start(p Peer) error {
	if err := Reset(p); err != nil {
		return err
	}
	return Up(p)
}

// Reset prepares an empty directory.
func Reset(p Peer) error {
	if err := os.RemoveAll(p.Dir()); err != nil {
		return err
	}
	if err := os.MkdirAll(p.Dir(), 0o755); err != nil {
		return err
	}
	return p.Prepare()
}

// Up starts the process on the existing directory, and waits until it responds.
func Up(p Peer) error {
	if _, err := p.Exec(); err != nil {
		return err
	}
	answers := func(deadline time.Time) bool { return rig.Answers(p.Addr(), nil, deadline) }
	if b, ok := p.(*broker); ok {
		answers = b.node.Answers // its listener may have TLS
	}
	if err := p.process().AwaitAnswer(5*time.Minute, answers); err != nil {
		p.Kill()
		return fmt.Errorf("%s: %w", p.Name(), err)
	}
	return nil
}

// Remove deletes the directory of a stopped peer.
func Remove(p Peer) { _ = os.RemoveAll(p.Dir()) }

// SetAside renames the directory of a stopped peer, so that it is removed only when the run ends.
// Removing thousands of partitions takes long, and makes creating the next ones slow.
func SetAside(p Peer) { _ = os.Rename(p.Dir(), fmt.Sprint(p.Dir(), "-", time.Now().UnixNano())) }

// freePort returns a free port. The port after it is free too, because some peers use
// both.
func freePort() int {
	port, _ := rig.FreePorts(2) // with 0, the next start fails and reports it
	return port
}
