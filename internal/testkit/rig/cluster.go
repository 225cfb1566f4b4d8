package rig

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// ClusterID is the id of every cluster under test.
const ClusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// Cluster is a Spec that has ports, certificates and files.
type Cluster struct {
	// Spec has its defaults spelled out. Node.Write stores changes of its Settings.
	Spec  Spec
	Dir   string
	Nodes []*Node
	// CA signs the certificates of nodes and clients. It is nil if no listener has TLS.
	CA *Authority

	listeners []Listener // those for clients, then those between nodes
}

// New lays out a cluster in dir. Each node has the directory dir/ID. It formats and starts nothing.
func New(dir string, spec Spec) (*Cluster, error) {
	spec = spec.withDefaults()
	c := &Cluster{Spec: spec, Dir: dir, listeners: slices.Clone(spec.Listeners)}
	between := Listener{Name: ControllerListener, Protocol: Plaintext}
	if s := spec.Security; s != nil {
		between.Protocol, between.ClientCert = s.Nodes, s.Nodes == SSL
		c.listeners = append(c.listeners, Listener{InternalListener, between.Protocol, between.ClientCert})
	} else if slices.ContainsFunc(c.listeners, func(l Listener) bool { return l.Protocol.SASL() }) {
		return nil, errors.New("a listener with SASL needs Spec.Security")
	}
	c.listeners = append(c.listeners, between)
	for i, described := range spec.Nodes {
		if err := c.addNode(i, described); err != nil {
			return nil, err
		}
	}
	if slices.ContainsFunc(c.listeners, func(l Listener) bool { return l.Protocol.TLS() }) {
		var err error
		if c.CA, err = NewAuthority(); err != nil {
			return nil, err
		}
	}
	return c, c.Write()
}

func (c *Cluster) addNode(id int, described NodeSpec) error {
	if !c.Spec.FromZero {
		id++
	}
	port, err := FreePorts(len(c.listeners) + 2)
	if err != nil {
		return err
	}
	n := &Node{NodeSpec: described, ID: id, System: c.Spec.System, Home: filepath.Join(c.Dir, strconv.Itoa(id)), cluster: c, firstPort: port}
	n.Roles, n.Host = cmp.Or(n.Roles, Both), cmp.Or(n.Host, "127.0.0.1")
	if len(n.Dirs) == 0 {
		n.Dirs = []string{filepath.Join(n.Home, "data")}
	}
	c.Nodes = append(c.Nodes, n)
	return nil
}

// Write writes the settings of all nodes, and gives them new certificates.
func (c *Cluster) Write() error {
	for _, n := range c.Nodes {
		if err := n.Write(); err != nil {
			return err
		}
		if c.CA == nil {
			continue
		}
		if _, err := n.Renew(); err != nil {
			return err
		}
	}
	if c.CA == nil {
		return nil
	}
	return os.WriteFile(c.CAFile(), c.CA.PEM(), 0o600)
}

// CAFile returns the path of the authority's certificate, in PEM.
func (c *Cluster) CAFile() string { return filepath.Join(c.Dir, "ca.pem") }

// Listener returns the listener with a name. It panics if there is none.
func (c *Cluster) Listener(name string) Listener { return c.listeners[c.index(name)] }

func (c *Cluster) index(listener string) int {
	i := slices.IndexFunc(c.listeners, func(l Listener) bool { return l.Name == listener })
	if i < 0 {
		panic("rig: the cluster has no listener " + listener)
	}
	return i
}

// BetweenBrokers returns the name of the listener on which brokers reach each other.
func (c *Cluster) BetweenBrokers() string {
	if c.Spec.Security != nil {
		return InternalListener
	}
	return c.listeners[0].Name
}

// Brokers returns the nodes that have that role.
func (c *Cluster) Brokers() []*Node { return c.having(Broker) }

func (c *Cluster) having(role Roles) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return !n.Is(role) })
}

// Addrs returns host:port of a listener on all nodes that have it.
func (c *Cluster) Addrs(listener string) (addrs []string) {
	for _, n := range c.Nodes {
		if n.has(listener) {
			addrs = append(addrs, n.Addr(listener))
		}
	}
	return addrs
}

// Bootstrap returns host:port of the first listener of all brokers, separated by commas.
func (c *Cluster) Bootstrap() string { return strings.Join(c.Addrs(c.listeners[0].Name), ",") }
