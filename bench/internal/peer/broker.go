package peer

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// deleteSoon makes all brokers remove deleted files after 100 ms. With the default of a
// minute, the benchmark could fill the disk.
const deleteSoon = "log.segment.delete.delay.ms=100"

// deleteFromStart lets Apache Kafka delete files during its first 30 s too.
const deleteFromStart = "log.initial.task.delay.ms=100"

// broker is a node of Tidemark, or of Apache Kafka with Kafka's own JVM settings. Except in
// NewSecuredCluster, its first listener is open and plaintext, so that the rows set the scene in the same way.
type broker struct {
	name, dir string
	spec      rig.Spec
	layout    *rig.Cluster
	node      *rig.Node
	p         rig.Process
}

func newBroker(name, dir string, spec rig.Spec) (Peer, error) {
	layout, err := lay(dir, spec)
	if err != nil {
		return nil, err
	}
	return &broker{name: name, dir: dir, spec: spec, layout: layout, node: layout.Nodes[0]}, nil
}

// lay gives each system the quorum that its manual suggests. A single open Tidemark has no
// setting for it, and is not formatted.
func lay(dir string, spec rig.Spec) (*rig.Cluster, error) {
	if spec.System == rig.Kafka {
		spec.Quorum = rig.Dynamic
	} else if len(spec.Nodes) <= 1 && spec.Security == nil {
		spec.Quorum = rig.Unnamed
	}
	return rig.New(dir, spec)
}

// NewTidemark returns a node of a binary with the given durability. No other node may have its name.
func NewTidemark(name, binary, durability, dir string) (Peer, error) {
	return newBroker(name, filepath.Join(dir, strings.ReplaceAll(name, " ", "-")),
		rig.Spec{Program: binary, Settings: []string{"durability=" + durability, deleteSoon}})
}

// NewKafka returns the peer, or the reason why it cannot run on this machine.
func NewKafka(root, dir string) (Peer, error) {
	for _, tool := range []string{"java", "mvn"} {
		if _, err := exec.LookPath(tool); err != nil {
			return nil, fmt.Errorf("%s is missing (install Java 25 and Maven)", tool)
		}
	}
	if out, err := exec.Command("bash", Script(root), "install").CombinedOutput(); err != nil {
		return nil, fmt.Errorf("install: %w: %s", err, bytes.TrimSpace(out))
	}
	return newBroker(Kafka, filepath.Join(dir, "kafka"), rig.Spec{
		System: rig.Kafka, KafkaScript: Script(root), Settings: []string{deleteSoon, deleteFromStart},
	})
}

// Script returns the path of the script that runs Kafka's own tools.
func Script(root string) string { return filepath.Join(root, "test", "peers", "kafka") }

// User is who logs in to a broker of WithListener.
const User = "bench"

// WithListener returns another broker of the same kind, with a second listener. With SASL it has
// an authorizer too, and User has no rights yet. env is added to its environment.
func WithListener(p Peer, protocol rig.Protocol, env ...string) (Peer, error) {
	open, ok := p.(*broker)
	if !ok {
		return nil, fmt.Errorf("%s has no listeners", p.Name())
	}
	spec := open.spec
	spec.Nodes = []rig.NodeSpec{{Enter: append([]string{"env"}, env...)}}
	spec.Listeners = []rig.Listener{{Protocol: rig.Plaintext}, {Protocol: protocol}}
	if protocol.SASL() {
		spec.Security = &rig.Security{Nodes: rig.Plaintext, Mechanisms: []string{rig.Scram512}, Users: []string{User}}
	}
	return newBroker(open.name, open.dir+"-"+string(protocol), spec)
}

// LookOften is the setting of the brokers of Deleting.
const LookOften = "log.retention.check.interval.ms=500"

// Deleting returns another broker of the same kind, whose retention acts within a measure. The other
// rows keep the default, because each look costs time for every partition.
func Deleting(p Peer) (Peer, error) {
	b, ok := p.(*broker)
	if !ok {
		return nil, fmt.Errorf("%s has no retention", p.Name())
	}
	spec := b.spec
	spec.Settings = append(slices.Clone(spec.Settings), LookOften)
	return newBroker(b.name, b.dir+"-deleting", spec)
}

// Program returns the binary of a Tidemark node.
func Program(p Peer) (string, bool) {
	if b, ok := p.(*broker); ok && b.node.System == rig.Tidemark {
		return b.spec.Program, true
	}
	return "", false
}

// Segments returns the files with the records of a topic.
func Segments(p Peer, topic string) []string {
	b, ok := p.(*broker)
	if !ok {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(b.node.Dirs[0], topic+"-*", "*.log")) // it fails only for a bad pattern
	return files
}

// Login returns how the load reaches a peer: through the last of its listeners for clients.
func Login(p Peer) rig.Login {
	if b, ok := p.(*broker); ok {
		listeners := b.layout.Spec.Listeners
		if login, err := b.layout.LoginAt(listeners[len(listeners)-1].Name, User); err == nil { // only a client's certificate can fail
			login.Addrs = []string{b.node.Addr(string(login.Protocol))}
			return login
		}
	}
	return rig.Login{Addrs: []string{p.Addr()}}
}

// Admin returns the address of a Tidemark node's admin listener, which serves metrics and pprof.
func Admin(p Peer) (string, bool) {
	if b, ok := p.(*broker); ok && b.node.System == rig.Tidemark {
		return b.node.Admin(), true
	}
	return "", false
}

// HasLogs reports whether a broker has a directory of a topic, be it one that waits for its removal.
func HasLogs(p Peer, topic string) bool {
	b, ok := p.(*broker)
	if !ok {
		return false
	}
	entries, _ := os.ReadDir(b.node.Dirs[0]) // without the directory, there are none
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return strings.HasPrefix(e.Name(), topic+"-") })
}

func (b *broker) Prepare() error {
	if err := b.node.Write(); err != nil {
		return err
	}
	if b.layout.CA != nil {
		if _, err := b.node.Renew(); err != nil {
			return err
		}
	}
	if b.layout.Spec.Quorum == rig.Unnamed {
		return nil
	}
	return b.node.Format()
}

func (b *broker) Exec() (time.Time, error) { return time.Now(), b.p.Exec(b.node.Command("")...) }

func (b *broker) Name() string          { return b.name }
func (b *broker) Settings() []string    { return b.spec.Settings }
func (b *broker) Kill()                 { b.p.Kill() }
func (b *broker) Stop()                 { b.p.Terminate() }
func (b *broker) PID() int              { return b.p.Pid() }
func (b *broker) Dir() string           { return b.node.Home }
func (b *broker) Addr() string          { return b.node.Bootstrap() }
func (b *broker) process() *rig.Process { return &b.p }
