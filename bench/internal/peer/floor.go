package peer

import (
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/link"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// floorNode is a process of package floor.
type floorNode struct {
	name, self, dir string
	port            int
	followers       []string
	sharesDisk      bool
	p               rig.Process
}

// NewFloors returns the floor and the floor without a disk. self is the path of the bench program. They run only
// through Placed or NewDistantCluster.
func NewFloors(self, dir string) []Peer {
	return []Peer{
		&floorNode{name: Floor, self: self, dir: filepath.Join(dir, "floor")},
		&floorNode{name: FloorInMemory, self: self, dir: filepath.Join(dir, "floor-in-memory")},
	}
}

// IsFloor reports whether p only acknowledges records. In a cluster of floors, the first leads all partitions.
func IsFloor(p Peer) bool {
	_, ok := p.(*floorNode)
	return ok
}

func (f *floorNode) placed(dir string) *floorNode {
	return &floorNode{name: f.name, self: f.self, dir: dir, port: freePort()}
}

// distant returns a leader, and two followers behind links.
func (f *floorNode) distant() (Cluster, *Links) {
	leader := f.placed(f.dir + "-1")
	c, links := Cluster{leader}, &Links{}
	for id := 2; id <= 3; id++ {
		follower := f.placed(fmt.Sprint(f.dir, "-", id))
		linkPort := follower.port + 1
		links.routes = append(links.routes, fmt.Sprintf("%d:%d", linkPort, follower.port))
		leader.followers = append(leader.followers, link.Addr(linkPort))
		c = append(c, follower)
	}
	for _, node := range c {
		node.(*floorNode).sharesDisk = true
	}
	return c, links
}

// writesInFlight is what gives the highest throughput: overlapping writes help a volume, but not a disk that three
// nodes share.
func (f *floorNode) writesInFlight() int {
	switch {
	case f.name == FloorInMemory:
		return 0
	case f.sharesDisk:
		return 1
	}
	return 5
}

func (f *floorNode) Exec() (time.Time, error) {
	argv := []string{f.self, "floor", "-listen", f.Addr(), "-dir", f.dir, "-writes", strconv.Itoa(f.writesInFlight())}
	return time.Now(), f.p.Exec(append(argv, f.followers...)...)
}

func (f *floorNode) Name() string          { return f.name }
func (f *floorNode) Settings() []string    { return nil }
func (f *floorNode) Prepare() error        { return nil }
func (f *floorNode) Kill()                 { f.p.Kill() }
func (f *floorNode) Stop()                 { f.p.Kill() }
func (f *floorNode) PID() int              { return f.p.Pid() }
func (f *floorNode) Dir() string           { return f.dir }
func (f *floorNode) Addr() string          { return link.Addr(f.port) }
func (f *floorNode) process() *rig.Process { return &f.p }
