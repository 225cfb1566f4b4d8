package testkit

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Postgres is a PostgreSQL server on loopback and a Unix socket.
type Postgres struct {
	Port int
	// URL connects over TCP and SocketURL over the Unix socket. Both use the database
	// "postgres" and a superuser.
	URL, SocketURL string

	base string // the directory
	log  *rig.Output
	made atomic.Int32
}

// postgresTool returns the path of a PostgreSQL program. Debian does not put the
// server's programs in the PATH but in a directory for each version.
func postgresTool(name string) string {
	if path, err := exec.LookPath(name); err == nil {
		return path
	}
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/" + name)
	if len(found) == 0 {
		return ""
	}
	return slices.Max(found)
}

// NeedPostgres calls Missing if this machine has no PostgreSQL.
func NeedPostgres(t testing.TB) {
	t.Helper()
	NeedMoreThanGo(t)
	for _, tool := range []string{"initdb", "postgres", "createdb", "psql"} {
		if postgresTool(tool) == "" {
			Missing(t, "PostgreSQL", "apt-get install postgresql")
		}
	}
}

// StartPostgres creates a PostgreSQL cluster in a new directory and starts it. Both are
// removed when the test ends. It runs without fsync, because the tests kill clients,
// not the database.
func StartPostgres(t testing.TB) *Postgres {
	t.Helper()
	NeedPostgres(t)
	// Not t.TempDir: the path of a Unix socket is limited to 107 bytes.
	base, err := os.MkdirTemp("", "pg-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(base) })
	owner, err := ordinaryUser()
	if err != nil {
		t.Fatal(err)
	}
	if owner != nil {
		if err := os.Chown(base, int(owner.Uid), int(owner.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	p := &Postgres{Port: FreePort(t), base: base, log: &rig.Output{}}
	p.URL = fmt.Sprintf("postgres://postgres@127.0.0.1:%d/postgres?sslmode=disable", p.Port)
	p.SocketURL = fmt.Sprintf("postgres:///postgres?host=%s&port=%d&user=postgres&sslmode=disable", base, p.Port)
	data := filepath.Join(base, "data")
	init := exec.Command(postgresTool("initdb"), "--pgdata", data, "--username", "postgres", "--auth", "trust", "--no-sync", "--no-locale", "--encoding", "UTF8")
	init.Dir, init.SysProcAttr = base, &syscall.SysProcAttr{Credential: owner}
	if out, err := init.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, out)
	}
	p.start(t, base, data, owner)
	return p
}

// Database creates an empty database and returns its URL.
func (p *Postgres) Database(t testing.TB) string {
	t.Helper()
	name := fmt.Sprintf("test%d", p.made.Add(1))
	out, err := exec.Command(postgresTool("createdb"), "-h", "127.0.0.1", "-p", strconv.Itoa(p.Port), "-U", "postgres", name).CombinedOutput()
	if err != nil {
		t.Fatalf("createdb: %v\n%s", err, out)
	}
	return fmt.Sprintf("postgres://postgres@127.0.0.1:%d/%s?sslmode=disable", p.Port, name)
}

func (p *Postgres) start(t testing.TB, base, data string, owner *syscall.Credential) {
	t.Helper()
	cmd := exec.Command(postgresTool("postgres"), "-D", data, "-p", strconv.Itoa(p.Port), "-k", base, "-h", "127.0.0.1",
		"-c", "fsync=off", "-c", "shared_buffers=16MB", "-c", "max_connections=40", "-c", "autovacuum=off")
	cmd.Dir = base
	cmd.Stdout, cmd.Stderr = p.log, p.log
	cmd.SysProcAttr = platform.EndWithParent(syscall.SIGQUIT)
	cmd.SysProcAttr.Credential = owner
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { _ = cmd.Wait(); close(done) }()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGQUIT) // immediate shutdown: the data is deleted anyway
		<-done
		if t.Failed() {
			t.Logf("PostgreSQL log:\n%s", p.log.Tail(30))
		}
	})
	for deadline := time.Now().Add(30 * time.Second); time.Now().Before(deadline); {
		select {
		case <-done:
			t.Fatalf("PostgreSQL ended while starting: %v\n%s", cmd.ProcessState, p.log.Tail(30))
		default:
		}
		if postgresAnswers(p.Port) {
			return
		}
		time.Sleep(5 * time.Millisecond)
	}
	t.Fatalf("PostgreSQL did not answer in time\n%s", p.log.Tail(30))
}

// postgresAnswers reports whether PostgreSQL answers a startup message with an
// authentication message (R). While it is starting, it answers with an error (E).
func postgresAnswers(port int) bool {
	c, err := net.DialTimeout("tcp", fmt.Sprintf("127.0.0.1:%d", port), time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(5 * time.Second))
	body := append([]byte{0, 3, 0, 0}, "user\x00postgres\x00database\x00postgres\x00\x00"...)
	if _, err := c.Write(append([]byte{0, 0, 0, byte(len(body) + 4)}, body...)); err != nil {
		return false
	}
	answer := make([]byte, 1)
	_, err = c.Read(answer)
	return err == nil && bytes.Equal(answer, []byte("R"))
}

// ordinaryUser returns the user that PostgreSQL runs as. It refuses to run as root, so
// root starts it as "postgres" (created by Debian's package) or "nobody". The result is
// nil if this process does not run as root.
func ordinaryUser() (*syscall.Credential, error) {
	if os.Getuid() != 0 {
		return nil, nil
	}
	for _, name := range []string{"postgres", "nobody"} {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		uid, err1 := strconv.ParseUint(u.Uid, 10, 32)
		gid, err2 := strconv.ParseUint(u.Gid, 10, 32)
		if err1 == nil && err2 == nil {
			return &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}, nil
		}
	}
	return nil, fmt.Errorf("PostgreSQL does not run as root, and there is no user \"postgres\" or \"nobody\"")
}
