package peer

import (
	"fmt"
	"path/filepath"
	"syscall"
	"time"
)

// tidemark is a node that runs the binary under test.
type tidemark struct {
	name, binary, durability, dir string
	port, admin                   int
	tls                           *secure // nil means plaintext only
	p                             *process
}

// NewTidemark returns a node with the given durability. No other node may use dir.
func NewTidemark(binary, durability, dir string) Peer {
	return &tidemark{
		name: "Tidemark " + durability, binary: binary, durability: durability,
		dir: filepath.Join(dir, "tidemark-"+durability), port: freePort(), admin: freePort(),
	}
}

// NewOther returns a node that runs another binary with the same durability. It serves to
// compare a change of the code with the version before, in turn.
func NewOther(binary, durability, dir string) Peer {
	t := NewTidemark(binary, durability, filepath.Join(dir, "other")).(*tidemark)
	t.name = Other
	return t
}

func (t *tidemark) Name() string { return t.name }

func (t *tidemark) Settings() []string {
	out := []string{"durability=" + t.durability, "log.segment.delete.delay.ms=" + deleteDelayMs}
	if t.tls != nil {
		out = append(out, t.tls.settings(t.Addr(), 0)...)
	}
	return out
}

func (t *tidemark) Prepare() error { return nil }

func (t *tidemark) Exec() (time.Time, error) {
	argv := []string{
		t.binary, "server", "--data-dir", filepath.Join(t.dir, "data"), "--admin", t.adminAddr(),
	}
	if t.tls == nil {
		argv = append(argv, "--listen", t.Addr())
	}
	for _, s := range t.Settings() {
		argv = append(argv, "--set", s)
	}
	p, at, err := run(t.dir, argv...)
	t.p = p
	return at, err
}

func (t *tidemark) Kill()        { t.p.end(syscall.SIGKILL) }
func (t *tidemark) Stop()        { t.p.end(syscall.SIGTERM) }
func (t *tidemark) PID() int     { return t.p.pid() }
func (t *tidemark) Dir() string  { return t.dir }
func (t *tidemark) Addr() string { return fmt.Sprintf("127.0.0.1:%d", t.port) }

func (t *tidemark) adminAddr() string { return fmt.Sprintf("127.0.0.1:%d", t.admin) }

// Admin returns the address of a Tidemark node's admin listener, which serves pprof.
func Admin(p Peer) (string, bool) {
	if t, ok := p.(interface{ adminAddr() string }); ok {
		return t.adminAddr(), true
	}
	return "", false
}

// bare is the ceiling server. It runs as a process of its own, so that its CPU time can
// be measured.
type bare struct {
	self, dir string
	sync      bool
	port, raw int
	p         *process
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
	p, at, err := run(b.dir, argv...)
	b.p = p
	return at, err
}

func (b *bare) Kill()        { b.p.end(syscall.SIGKILL) }
func (b *bare) Stop()        { b.p.end(syscall.SIGKILL) }
func (b *bare) PID() int     { return b.p.pid() }
func (b *bare) Dir() string  { return b.dir }
func (b *bare) Addr() string { return fmt.Sprintf("127.0.0.1:%d", b.port) }

// Raw returns the raw port of a ceiling, and the file that it serves.
func Raw(p Peer) (addr, file string, ok bool) {
	if b, ok := p.(*bare); ok {
		return fmt.Sprintf("127.0.0.1:%d", b.raw), filepath.Join(b.dir, "raw.bin"), true
	}
	return "", "", false
}
