package packaging

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// hangUp starts a server whose output goes into a pipe, as into tee, and does to it what a closed terminal does.
func hangUp(t *testing.T, wrapper ...string) (server *exec.Cmd, addr, dir string) {
	t.Helper()
	addr, dir = fmt.Sprintf("127.0.0.1:%d", testkit.FreePort(t)), t.TempDir()
	server = exec.CommandContext(t.Context(), "env", append(wrapper, testkit.Binary(t), "server", "--data-dir", dir, "--listen", addr, "--admin", "none")...)
	out, err := server.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	server.Stderr = server.Stdout
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(out); !strings.Contains(lines.Text(), "Try it"); {
		if !lines.Scan() {
			t.Fatalf("the server has ended: %v", server.Wait())
		}
	}
	out.Close()
	server.Process.Signal(syscall.SIGHUP)
	server.Process.Signal(syscall.SIGHUP)
	return server, addr, dir
}

func TestAClosedTerminalStopsTheServerCleanly(t *testing.T) {
	server, _, dir := hangUp(t, "--default-signal=HUP") // the tests may run under nohup themselves
	if err := server.Wait(); err != nil {
		t.Errorf("the server has ended with %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, ".kafka_cleanshutdown")); err != nil {
		t.Errorf("the stop was not clean: %v", err)
	}
}

func TestTheServerOutlivesSIGHUP(t *testing.T) {
	for name, wrapper := range map[string][]string{
		"under nohup":  {"nohup"},
		"as a service": {"--default-signal=HUP", "sh", "-c", `SYSTEMD_EXEC_PID=$$ exec "$@"`, "sh"},
	} {
		t.Run(name, func(t *testing.T) {
			server, addr, _ := hangUp(t, wrapper...)
			run(t, "still there\n", testkit.Binary(t), "produce", "orders", "-b", addr)
			if err := server.Process.Signal(syscall.SIGTERM); err != nil {
				t.Fatal(err)
			}
			if err := server.Wait(); err != nil {
				t.Errorf("the server has ended with %v", err)
			}
		})
	}
}
