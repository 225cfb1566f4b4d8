package testkit

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Restricted returns another URL for a database of Database, as a careful administrator would provide it. It leads
// through PgBouncer in transaction mode, with a single session. Its role may use the tables that exist now but create
// none, and defaults to SERIALIZABLE.
func (p *Postgres) Restricted(t testing.TB, url string) string {
	t.Helper()
	role := fmt.Sprintf("app%d", p.made.Add(1))
	grants := fmt.Sprintf(`CREATE ROLE %[1]s LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC;
		GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO %[1]s;
		GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO %[1]s;
		ALTER ROLE %[1]s SET default_transaction_isolation = serializable`, role)
	if out, err := exec.Command(postgresTool("psql"), "--no-psqlrc", "--command", grants, url).CombinedOutput(); err != nil {
		t.Fatalf("psql: %v\n%s", err, out)
	}
	return strings.Replace(url, fmt.Sprint("postgres@127.0.0.1:", p.Port), role+"@"+p.startBouncer(t, role), 1)
}

// startBouncer returns the address of a PgBouncer that admits one role.
func (p *Postgres) startBouncer(t testing.TB, role string) string {
	t.Helper()
	path, _ := exec.LookPath("pgbouncer")
	forRoot, _ := exec.LookPath("/usr/sbin/pgbouncer")
	if path = cmp.Or(path, forRoot); path == "" {
		Missing(t, "PgBouncer", "apt-get install pgbouncer")
	}
	owner, err := ordinaryUser()
	if err != nil {
		t.Fatal(err)
	}
	port := FreePort(t)
	settings := fmt.Sprintf("[databases]\n* = host=127.0.0.1 port=%d user=%s\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = %d\n"+
		"unix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 1\n", p.Port, role, port)
	file := filepath.Join(p.base, role+".ini")
	if err := os.WriteFile(file, []byte(settings), 0o644); err != nil {
		t.Fatal(err)
	}
	log, cmd := &rig.Output{}, exec.Command(path, file)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.base, log, log
	cmd.SysProcAttr = platform.EndWithParent(syscall.SIGKILL)
	cmd.SysProcAttr.Credential = owner
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("PgBouncer log:\n%s", log.Tail(10))
		}
	})
	address := fmt.Sprint("127.0.0.1:", port)
	Until(t, "PgBouncer to listen", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
	return address
}
