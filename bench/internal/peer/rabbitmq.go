package peer

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// RabbitMQ is a node with the stream plugin, and those that Grow has added. The script for the tests starts them.
type RabbitMQ struct {
	script, dir string
	port        int
	// nodes counts the nodes that were started.
	nodes atomic.Int32
}

// NewRabbitMQ returns the peer, or the reason why it cannot run on this machine. It
// installs nothing.
func NewRabbitMQ(root, dir string) (*RabbitMQ, error) {
	if _, err := os.Stat("/usr/lib/rabbitmq/bin/rabbitmq-server"); err != nil {
		return nil, fmt.Errorf("rabbitmq-server is missing (test/peers/rabbitmq install)")
	}
	port, err := rig.FreePorts(3 * rabbitPorts)
	return &RabbitMQ{script: filepath.Join(root, "test", "peers", "rabbitmq"), dir: filepath.Join(dir, "rabbitmq"), port: port}, err
}

// rabbitPorts is how many ports a node takes.
const rabbitPorts = 3

func (r *RabbitMQ) dirOf(node int) string { return filepath.Join(r.dir, strconv.Itoa(node)) }

// Start starts the node on an empty directory and waits until it is ready.
func (r *RabbitMQ) Start() error {
	if err := os.RemoveAll(r.dir); err != nil {
		return err
	}
	r.nodes.Store(1)
	return r.Up()
}

// Up starts the first node on the directory that it has.
func (r *RabbitMQ) Up() error { return r.start(0) }

// Grow adds a node to the cluster, which may have three.
func (r *RabbitMQ) Grow() error { return r.start(int(r.nodes.Add(1))-1, "-j", r.dirOf(0)) }

func (r *RabbitMQ) start(node int, args ...string) error {
	out, err := r.sh(append([]string{"start", "-p", strconv.Itoa(r.port + node*rabbitPorts), "-d", r.dirOf(node)}, args...)...)
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

func (r *RabbitMQ) sh(args ...string) (string, error) {
	f, err := os.CreateTemp("", "bench-rabbitmq-*")
	if err != nil {
		return "", err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	cmd := exec.Command("bash", append([]string{r.script}, args...)...)
	cmd.Stdout, cmd.Stderr = f, f
	err = cmd.Run()
	b, _ := os.ReadFile(f.Name())
	return string(bytes.TrimSpace(b)), err
}

// PIDs returns the process ids of the Erlang virtual machines, or 0 for one that has none.
func (r *RabbitMQ) PIDs() (pids []int) {
	for node := range int(r.nodes.Load()) {
		b, _ := os.ReadFile(filepath.Join(r.dirOf(node), "pid"))
		pid, _ := strconv.Atoi(strings.TrimSpace(string(b)))
		pids = append(pids, pid)
	}
	return pids
}

// Stop kills the nodes and removes their directories.
func (r *RabbitMQ) Stop() {
	for _, pid := range r.PIDs() {
		if pid > 0 {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	_ = os.RemoveAll(r.dir)
}

// AMQP returns the address for AMQP 0-9-1.
func (r *RabbitMQ) AMQP() string { return fmt.Sprintf("amqp://guest:guest@127.0.0.1:%d/", r.port) }
