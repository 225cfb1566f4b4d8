package testkit

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/platform"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// MariaDB is a MySQL server on loopback. It has the empty database "shop", on which the user
// "shop" may do everything. That user may also change the server's settings.
type MariaDB struct {
	Addr, Password string
}

// mariaTool returns the path of a program of MariaDB. Without it, it calls Missing.
func mariaTool(t testing.TB, name string) string {
	t.Helper()
	NeedMoreThanGo(t)
	path, _ := exec.LookPath(name)
	forRoot, _ := exec.LookPath("/usr/sbin/" + name)
	if path = cmp.Or(path, forRoot); path == "" {
		Missing(t, "MariaDB", "apt-get install mariadb-server-core mariadb-client-core")
	}
	return path
}

// StartMariaDB starts a server in a new directory. Both are removed when the test ends.
func StartMariaDB(t testing.TB) *MariaDB {
	t.Helper()
	server, install := mariaTool(t, "mariadbd"), mariaTool(t, "mariadb-install-db")
	mariaTool(t, "my_print_defaults")       // the installer calls it
	base, err := os.MkdirTemp("", "maria-") // not t.TempDir: the path of a Unix socket is limited to 107 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(base) })
	port := FreePort(t)
	m := &MariaDB{Addr: fmt.Sprintf("127.0.0.1:%d", port), Password: "s3/cr@t"}
	flags := []string{
		"--no-defaults", "--datadir=" + filepath.Join(base, "data"), "--skip-name-resolve",
		"--innodb-buffer-pool-size=16M", "--innodb-log-file-size=8M", "--innodb-flush-log-at-trx-commit=0", "--debug-no-sync",
	}
	if os.Getuid() == 0 {
		flags = append(flags, "--user=root")
	}
	if out, err := exec.Command(install, append(flags, "--skip-test-db")...).CombinedOutput(); err != nil {
		t.Fatalf("mariadb-install-db: %v\n%s", err, out)
	}
	setup := WriteFile(t, "setup.sql", fmt.Appendf(nil, "CREATE DATABASE shop;\nGRANT ALL ON shop.* TO shop@'127.0.0.1' IDENTIFIED BY '%s';\n"+
		"GRANT SUPER ON *.* TO shop@'127.0.0.1';\n", m.Password))
	log := &rig.Output{}
	cmd := exec.Command(server, append(flags, "--bind-address=127.0.0.1", fmt.Sprint("--port=", port), "--socket="+filepath.Join(base, "socket"), "--init-file="+setup)...)
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, platform.EndWithParent(syscall.SIGKILL)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() { _ = cmd.Wait(); close(done) }()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
	})
	for limit := time.After(2 * time.Minute); !greets(m.Addr); {
		select {
		case <-done:
			t.Fatalf("MariaDB ended while starting: %v\n%s", cmd.ProcessState, log.Tail(30))
		case <-limit:
			t.Fatalf("MariaDB did not answer in time\n%s", log.Tail(30))
		case <-time.After(20 * time.Millisecond):
		}
	}
	return m
}

// greets reports whether a server speaks first, as MySQL does once it is ready.
func greets(addr string) bool {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(30 * time.Second))
	_, err = c.Read(make([]byte, 1))
	return err == nil
}
