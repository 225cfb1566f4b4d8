package peer

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Cluster is three nodes on this machine, each both broker and controller. The node at
// index i has id i+1.
type Cluster []Peer

// NewCluster returns a cluster of the same system as p.
func NewCluster(p Peer) (Cluster, error) { return newCluster(p, "-cluster", func(*rig.Spec) {}) }

// SecuredSettings are those of "tidemark cluster init" that the load meets. The last only saves time before a measure.
var SecuredSettings = []string{"min.insync.replicas=2", "offsets.topic.replication.factor=3", "group.initial.rebalance.delay.ms=0"}

// NewSecuredCluster is NewCluster with the security of "tidemark cluster init": TLS and SCRAM for clients, mutual TLS
// between the nodes, an authorizer, and for Tidemark the audit log. User has no rights yet.
func NewSecuredCluster(p Peer) (Cluster, error) {
	c, err := newCluster(p, "-secured", func(spec *rig.Spec) {
		spec.Quorum = rig.Dynamic
		spec.Security = &rig.Security{Mechanisms: []string{rig.Scram512, rig.Scram256}, Users: []string{User}}
		spec.Settings = slices.Concat(spec.Settings, SecuredSettings)
	})
	for _, member := range c {
		if n := member.(*broker).node; n.System == rig.Tidemark {
			n.Settings = append(n.Settings, "audit.log.file="+filepath.Join(n.Home, "audit.log"))
		}
	}
	return c, err
}

// Logins returns the ways of a super user and of User into a cluster of NewSecuredCluster.
func (c Cluster) Logins() (admin, user rig.Login, err error) {
	layout := c[0].(*broker).layout
	admin, errAdmin := layout.Login(rig.Superuser)
	user, errUser := layout.Login(User)
	return admin, user, errors.Join(errAdmin, errUser)
}

// newCluster lays out three nodes like p, after change has had their description.
func newCluster(p Peer, dirSuffix string, change func(*rig.Spec)) (Cluster, error) {
	single, ok := p.(*broker)
	if !ok {
		return nil, fmt.Errorf("%s cannot form a cluster", p.Name())
	}
	spec := single.spec
	spec.Nodes = rig.Combined(3)
	change(&spec)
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
func (c Cluster) CPUSeconds() (float64, error) { return c.sum(CPUSeconds) }

// CompilerSeconds returns the part of CPUSeconds that went to just-in-time compilers.
func (c Cluster) CompilerSeconds() (float64, error) { return c.sum(CompilerSeconds) }

// RSSMiB returns the resident memory of all nodes together.
func (c Cluster) RSSMiB() (float64, error) { return c.sum(RSSMiB) }

func (c Cluster) sum(of func(pid int) (float64, error)) (float64, error) {
	sum := 0.0
	for _, p := range c {
		s, err := of(p.PID())
		if err != nil {
			return 0, err
		}
		sum += s
	}
	return sum, nil
}
