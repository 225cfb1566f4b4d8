package peer

import (
	"fmt"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Cluster is three nodes on this machine, each both broker and controller. The node at
// index i has id i+1.
type Cluster []Peer

// NewCluster returns a cluster of the same system as p.
func NewCluster(p Peer) (Cluster, error) { return newCluster(p, "-cluster", nil) }

// newCluster gives the brokers the listeners, or those of p if there are none.
func newCluster(p Peer, dirSuffix string, listeners []rig.Listener) (Cluster, error) {
	single, ok := p.(*broker)
	if !ok {
		return nil, fmt.Errorf("%s cannot form a cluster", p.Name())
	}
	spec := single.spec
	spec.Nodes = rig.Combined(3)
	if listeners != nil {
		spec.Listeners = listeners
	}
	layout, err := lay(single.dir+dirSuffix, spec)
	if err != nil {
		return nil, err
	}
	var c Cluster
	for _, n := range layout.Nodes {
		c = append(c, &broker{name: single.name, spec: spec, layout: layout, node: n})
	}
	return c, nil
}

// Name returns the name of the system.
func (c Cluster) Name() string { return c[0].Name() }

// Start formats and starts all nodes, and waits until they respond.
func (c Cluster) Start() error {
	var g errgroup.Group // no node responds before a majority runs
	for _, p := range c {
		g.Go(func() error { return Start(p) })
	}
	return g.Wait()
}

// Addrs returns the addresses for clients.
func (c Cluster) Addrs() []string {
	var out []string
	for _, p := range c {
		out = append(out, p.Addr())
	}
	return out
}

// CPUSeconds returns the CPU time of all nodes together.
func (c Cluster) CPUSeconds() (float64, error) {
	sum := 0.0
	for _, p := range c {
		s, err := CPUSeconds(p.PID())
		if err != nil {
			return 0, err
		}
		sum += s
	}
	return sum, nil
}
