package peer

import (
	"fmt"
	"path/filepath"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// bare is the ceiling server. It runs as a process of its own, so that its CPU time can
// be measured.
type bare struct {
	self, dir string
	sync      bool
	port, raw int
	p         rig.Process
}

// NewCeiling returns the ceiling. self is the path of the bench program.
func NewCeiling(self, dir string, sync bool) Peer {
	name := "ceiling"
	if sync {
		name = "ceiling-fdatasync"
	}
	return &bare{self: self, dir: filepath.Join(dir, name), sync: sync, port: freePort(), raw: freePort()}
}

func (b *bare) Name() string {
	if b.sync {
		return CeilingF
	}
	return Ceiling
}

func (b *bare) Settings() []string { return nil }
func (b *bare) Prepare() error     { return nil }

func (b *bare) Exec() (time.Time, error) {
	argv := []string{b.self, "ceiling", "-listen", b.Addr(), "-raw", fmt.Sprintf("127.0.0.1:%d", b.raw), "-dir", b.dir}
	if b.sync {
		argv = append(argv, "-sync")
	}
	return time.Now(), b.p.Exec(argv...)
}

func (b *bare) process() *rig.Process { return &b.p }

func (b *bare) Kill()        { b.p.Kill() }
func (b *bare) Stop()        { b.p.Kill() }
func (b *bare) PID() int     { return b.p.Pid() }
func (b *bare) Dir() string  { return b.dir }
func (b *bare) Addr() string { return fmt.Sprintf("127.0.0.1:%d", b.port) }

// Raw returns the raw port of a ceiling, and the file that it serves.
func Raw(p Peer) (addr, file string, ok bool) {
	if b, ok := p.(*bare); ok {
		return fmt.Sprintf("127.0.0.1:%d", b.raw), filepath.Join(b.dir, "raw.bin"), true
	}
	return "", "", false
}
