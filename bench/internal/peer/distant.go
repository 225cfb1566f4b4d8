package peer

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/link"
	"github.com/tidemark-io/tidemark/internal/cli/bench/latency"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Links is the process that delays the traffic between the nodes of one cluster. It is not the benchmark's own process,
// whose load and garbage collector would hold it up.
type Links struct {
	routes    []string // FROM:TO, with ports on loopback
	probePort int      // leads to echo
	echo      net.Listener
	p         rig.Process
}

// SplitListeners keep the traffic between brokers apart from that of clients.
var SplitListeners = []rig.Listener{{Protocol: rig.Plaintext}, {Name: rig.InternalListener, Protocol: rig.Plaintext}}

// NewDistantCluster is NewCluster for nodes that reach each other only through Links, both as brokers and as
// controllers. Clients reach them directly.
func NewDistantCluster(p Peer, settings ...string) (Cluster, *Links, error) {
	if f, ok := p.(*floorNode); ok {
		c, links := f.distant()
		return c, links, nil
	}
	c, err := newCluster(p, "-distant", func(spec *rig.Spec) {
		spec.Settings = slices.Concat(spec.Settings, settings)
		spec.Listeners = SplitListeners
	})
	if err != nil {
		return nil, nil, err
	}
	links := &Links{}
	for _, member := range c {
		if err := Reroute(member.(*broker).node, links.add); err != nil {
			return nil, nil, err
		}
	}
	return c, links, nil
}

func (l *Links) add(from, to int) { l.routes = append(l.routes, fmt.Sprintf("%d:%d", from, to)) }

// Reroute frees the two ports at which other nodes expect n, and lets n listen on new ones. It calls connect for each
// pair. The cluster must have SplitListeners.
func Reroute(n *rig.Node, connect func(from, to int)) error {
	port, err := rig.FreePorts(2)
	if err != nil {
		return err
	}
	listeners := "PLAINTEXT://" + n.Bootstrap()
	advertised := listeners
	for i, name := range []string{rig.InternalListener, rig.ControllerListener} {
		listeners += "," + name + "://" + link.Addr(port+i)
		advertised += "," + name + "://" + n.Addr(name)
		connect(n.Port(name), port+i)
	}
	n.Settings = append(n.Settings, "listeners="+listeners, "advertised.listeners="+advertised, "inter.broker.listener.name="+rig.InternalListener)
	return nil
}

// Start starts the process, and waits until it forwards. self is the path of the bench program. Call Stop also after
// an error.
func (l *Links) Start(self string, delay time.Duration) error {
	port, err := rig.FreePorts(2)
	if err != nil {
		return err
	}
	l.probePort = port
	if l.echo, err = net.Listen("tcp", link.Addr(port+1)); err != nil {
		return err
	}
	go link.Echo(l.echo)
	argv := append([]string{self, "link", delay.String()}, l.routes...)
	if err := l.p.Exec(append(argv, fmt.Sprintf("%d:%d", port, port+1))...); err != nil { // it listens on the last route last
		return err
	}
	return l.p.AwaitAnswer(10*time.Second, func(time.Time) bool {
		_, err := l.Probe()()
		return err == nil
	})
}

// Stop ends the process.
func (l *Links) Stop() {
	l.p.Kill()
	if l.echo != nil {
		_ = l.echo.Close()
	}
}

// Probe begins to measure the round trips of a link like those between the nodes. end returns them.
func (l *Links) Probe() (end func() (*latency.Histogram, error)) {
	ctx, stop := context.WithCancel(context.Background())
	var times *latency.Histogram
	probed := make(chan error, 1)
	go func() {
		var err error
		times, err = link.RoundTrips(ctx, l.probePort)
		probed <- err
	}()
	return func() (*latency.Histogram, error) {
		stop()
		err := <-probed
		return times, err
	}
}
