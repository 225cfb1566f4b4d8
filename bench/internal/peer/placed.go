package peer

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Placed returns nodes of the same system as p, one for each of dirs, in which it has all its data. Their other files
// lie below home.
func Placed(p Peer, home string, dirs []string, settings ...string) (Cluster, error) {
	if f, ok := p.(*floorNode); ok {
		return Cluster{f.placed(filepath.Join(dirs[0], "data"))}, nil
	}
	single, ok := p.(*broker)
	if !ok {
		return nil, fmt.Errorf("%s has no data directory", p.Name())
	}
	spec := single.spec
	spec.Settings = slices.Concat(spec.Settings, settings)
	spec.Nodes = nil
	for _, dir := range dirs {
		spec.Nodes = append(spec.Nodes, rig.NodeSpec{Dirs: []string{filepath.Join(dir, "data")}})
	}
	layout, err := lay(home, spec)
	if err != nil {
		return nil, err
	}
	var c Cluster
	for _, n := range layout.Nodes {
		c = append(c, &broker{name: single.name, spec: spec, layout: layout, node: n})
	}
	return c, nil
}

// Logs returns the newest output of all nodes.
func (c Cluster) Logs() (text string) {
	for _, p := range c {
		text += p.process().Log()
	}
	return text
}

// Ended returns an error if a node that was started does not run.
func (c Cluster) Ended() error {
	for i, p := range c {
		if p.PID() != 0 && !p.process().Running() {
			return fmt.Errorf("node %d has ended:\n%s", i+1, p.process().Tail(10))
		}
	}
	return nil
}
