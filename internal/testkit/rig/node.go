package rig

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Node is a node of a Cluster. Its NodeSpec has the defaults spelled out.
type Node struct {
	NodeSpec
	ID int
	// System may change between two starts, to hand the directories to the other system.
	System System
	// Home has its settings, its key and, by default, its data.
	Home string

	cluster   *Cluster
	firstPort int // one port for each of the cluster's listeners, then the admin listener's and the registry's
	cert      Issued
}

// Is reports whether the node has a role.
func (n *Node) Is(role Roles) bool { return strings.Contains(string(n.Roles), string(role)) }

func (n *Node) has(listener string) bool {
	if listener == ControllerListener {
		return n.Is(Controller)
	}
	return n.Is(Broker)
}

// Port returns the port of a listener.
func (n *Node) Port(listener string) int { return n.firstPort + n.cluster.index(listener) }

// Addr returns host:port of a listener.
func (n *Node) Addr(listener string) string { return n.at(n.Port(listener)) }

// Admin returns host:port of Tidemark's admin listener.
func (n *Node) Admin() string { return n.at(n.firstPort + len(n.cluster.listeners)) }

// Registry returns host:port of the schema registry, which listens if Spec.Registry is set.
func (n *Node) Registry() string { return n.at(n.firstPort + len(n.cluster.listeners) + 1) }

// RegistryURL returns the URL of the schema registry.
func (n *Node) RegistryURL() string {
	if slices.ContainsFunc(n.Properties(), func(setting string) bool { return strings.HasPrefix(setting, "admin.ssl.") }) {
		return "https://" + n.Registry()
	}
	return "http://" + n.Registry()
}

func (n *Node) at(port int) string { return net.JoinHostPort(n.Host, strconv.Itoa(port)) }

// FirstListener returns the first listener for clients, or the only one of a mere controller.
func (n *Node) FirstListener() Listener {
	if n.Is(Broker) {
		return n.cluster.listeners[0]
	}
	return n.cluster.Listener(ControllerListener)
}

// Bootstrap returns host:port of FirstListener.
func (n *Node) Bootstrap() string { return n.Addr(n.FirstListener().Name) }

// Config returns the path of the node's settings.
func (n *Node) Config() string { return filepath.Join(n.Home, "server.properties") }

// KeyFile returns the path of the node's key and certificate, in PEM.
func (n *Node) KeyFile() string { return filepath.Join(n.Home, "node.pem") }

// Write writes the node's Properties into its Config.
func (n *Node) Write() error {
	if err := os.MkdirAll(n.Home, 0o755); err != nil {
		return err
	}
	return os.WriteFile(n.Config(), []byte(strings.Join(n.Properties(), "\n")+"\n"), 0o600)
}

func (n *Node) commonName() string { return fmt.Sprint("node-", n.ID) }

// Renew gives the node a new key and certificate. It replaces KeyFile in one step, because a
// running node may read it at any time.
func (n *Node) Renew() (Issued, error) {
	cert, err := n.cluster.CA.Issue(Leaf{Name: n.commonName(), Hosts: []string{n.Host, "localhost"}})
	if err != nil {
		return Issued{}, err
	}
	if err := os.WriteFile(n.KeyFile()+".new", cert.PEM(), 0o600); err != nil {
		return Issued{}, err
	}
	n.cert = cert
	return cert, os.Rename(n.KeyFile()+".new", n.KeyFile())
}

// Command returns the command that runs the node. If program is empty, Tidemark is that of the Spec.
func (n *Node) Command(program string) []string {
	if n.System == Kafka {
		return slices.Concat(n.Enter, n.cluster.Spec.kafka("KAFKA_JVM_OPTS="+n.cluster.Spec.JVM, "serve", n.Config()))
	}
	if program == "" {
		program = n.cluster.Spec.Program
	}
	return slices.Concat(n.Enter, []string{program, "server", "--config", n.Config(), "--admin", n.Admin()})
}

// Format formats those of the node's directories that are new.
func (n *Node) Format() error {
	cmd := exec.Command(n.cluster.Spec.Program, "cluster", "format")
	if n.System == Kafka {
		argv := n.cluster.Spec.kafka("KAFKA_TOOL_OPTS=-Xmx256m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC", "run", "storage", "format", "--ignore-formatted")
		cmd = exec.Command(argv[0], argv[1:]...)
	}
	cmd.Args = append(cmd.Args, "--config", n.Config(), "--cluster-id", ClusterID)
	switch {
	case n.cluster.Spec.Quorum != Dynamic:
	case n.Is(Controller):
		cmd.Args = append(cmd.Args, "--initial-controllers", n.cluster.voters(func(v *Node) string {
			return fmt.Sprintf("%d@%s:peerpeerpeerpeerpee%02dA", v.ID, v.Addr(ControllerListener), v.ID) // 16 bytes in base64
		}))
	default:
		cmd.Args = append(cmd.Args, "--no-initial-controllers")
	}
	if n.Is(Controller) {
		for _, user := range n.cluster.ScramUsers() {
			cmd.Args = append(cmd.Args, "--add-scram", user)
		}
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("format node %d: %w\n%s", n.ID, err, out)
	}
	return nil
}

// Answers reports whether the node serves its FirstListener.
func (n *Node) Answers(deadline time.Time) bool {
	if !n.FirstListener().Protocol.TLS() {
		return Answers(n.Bootstrap(), nil, deadline)
	}
	config := &tls.Config{RootCAs: n.cluster.CA.Pool(), ServerName: n.Host, Certificates: []tls.Certificate{n.cert.TLS()}}
	return Answers(n.Bootstrap(), config, deadline)
}

// Answers reports whether a server answers ApiVersions v0, which needs no login. A successful
// connection is not enough, because a server binds its ports before it serves. config is nil
// for plaintext.
func Answers(addr string, config *tls.Config, deadline time.Time) bool {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	if config != nil {
		c = tls.Client(c, config)
	}
	defer c.Close()
	_ = c.SetDeadline(deadline)
	if _, err := c.Write([]byte{0, 0, 0, 11, 0, 18, 0, 0, 0, 0, 0, 1, 0, 1, 'x'}); err != nil {
		return false
	}
	_, err = io.ReadFull(c, make([]byte, 8))
	return err == nil
}
