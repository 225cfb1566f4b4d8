package packaging

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestDebianPackage installs the package, uses the server with the packaged settings,
// removes and purges the package, and finds the record again after installing it once
// more. All this happens in a copy-on-write view of this machine's file system, so the
// machine itself stays as it is.
func TestDebianPackage(t *testing.T) {
	root := copyOfThisMachine(t)
	run(t, "", "mv", build(t), filepath.Join(root, "tidemark.deb"))
	in := func(args ...string) string {
		t.Helper()
		return run(t, "", "chroot", append([]string{root}, args...)...)
	}

	in("dpkg", "--force-unsafe-io", "-i", "/tidemark.deb")
	if got := in("tidemark", "--version"); !strings.HasPrefix(got, "tidemark ") {
		t.Errorf("tidemark --version prints %q", got)
	}
	s := start(t, root)
	run(t, "kept\n", "chroot", root, "tidemark", "produce", "orders", "-b", s.addr)
	s.stop(t)

	in("dpkg", "-r", "tidemark")
	in("dpkg", "-P", "tidemark")
	for _, gone := range []string{"usr/bin/tidemark", "etc/tidemark/server.properties", "usr/lib/systemd/system/tidemark.service"} {
		if _, err := os.Stat(filepath.Join(root, gone)); !os.IsNotExist(err) {
			t.Errorf("/%s is still there after the package was purged: %v", gone, err)
		}
	}

	in("dpkg", "--force-unsafe-io", "-i", "/tidemark.deb")
	s = start(t, root)
	if got := run(t, "", "chroot", root, "tidemark", "consume", "orders", "--exit-at-end", "-b", s.addr); got != "kept\n" {
		t.Errorf("after the package was purged and installed again, the topic has %q, want the record from before", got)
	}
	s.stop(t)
}

// copyOfThisMachine mounts a copy-on-write view of the root file system. Service
// managers and other file systems are not part of it.
func copyOfThisMachine(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, d := range []string{"upper", "work", "root"} {
		if err := os.Mkdir(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	root := filepath.Join(dir, "root")
	testkit.NeedRoot(t)
	testkit.NeedProgram(t, "dpkg", "dpkg")
	if err := syscall.Mount("overlay", root, "overlay", 0, fmt.Sprintf("lowerdir=/,upperdir=%s/upper,workdir=%s/work", dir, dir)); err != nil {
		t.Log(err)
		testkit.Missing(t, "overlay mounts", "run the tests outside a container, or in a privileged one")
	}
	t.Cleanup(func() { run(t, "", "umount", "-R", root) })
	run(t, "", "mount", "--bind", "/dev", filepath.Join(root, "dev"))
	return root
}

func build(t *testing.T) string {
	t.Helper()
	out := filepath.Join(t.TempDir(), "tidemark.deb")
	run(t, "", "env", "BIN="+testkit.Binary(t), filepath.Join(testkit.Root(), "scripts", "deb.sh"), "0.0.1", out)
	return out
}

// service is a server that runs with the packaged settings, as the systemd unit would
// start it.
type service struct {
	cmd   *exec.Cmd
	addr  string
	ended chan error
}

func start(t *testing.T, root string) service {
	t.Helper()
	s := service{addr: fmt.Sprintf("127.0.0.1:%d", testkit.FreePort(t)), ended: make(chan error, 1)}
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: filepath.Join(root, "notify"), Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(root, "notify"), 0o777); err != nil {
		t.Fatal(err)
	}
	s.cmd = exec.Command("chroot", "--userspec=tidemark:tidemark", root,
		"/usr/bin/tidemark", "server", "--config", "/etc/tidemark/server.properties", "--listen", s.addr, "--admin", "none")
	s.cmd.Env = append(os.Environ(), "NOTIFY_SOCKET=/notify")
	s.cmd.Stderr = t.Output()
	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.cmd.Process.Kill() })
	go func() {
		s.ended <- s.cmd.Wait()
		_ = socket.Close() // nobody must wait for a message from a process that ended
		_ = os.Remove(filepath.Join(root, "notify"))
	}()
	message := make([]byte, 100)
	if err := socket.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	if n, err := socket.Read(message); err != nil || string(message[:n]) != "READY=1" {
		t.Fatalf("systemd would hear %q, %v, want READY=1", message[:n], err)
	}
	return s
}

func (s service) stop(t *testing.T) {
	t.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-s.ended; err != nil {
		t.Errorf("the server did not stop cleanly: %v", err)
	}
}

func run(t *testing.T, stdin, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Stdin = strings.NewReader(stdin)
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", name, args, err, out, errs.String())
	}
	return string(out)
}
