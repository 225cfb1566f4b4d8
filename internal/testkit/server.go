package testkit

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Root returns the repository's root directory.
func Root() string { return rig.Root() }

// FreePort returns a loopback port that nothing listens on. No other test process takes
// it while this one runs.
func FreePort(t testing.TB) int {
	t.Helper()
	return FreePorts(t, 1)
}

// FreePorts returns the first of n consecutive free ports. n is at most 32.
func FreePorts(t testing.TB, n int) int {
	t.Helper()
	port, err := rig.FreePorts(n)
	must(t, err)
	return port
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var buildOnce = sync.OnceValues(func() (string, error) {
	if bin := os.Getenv("TESTKIT_BIN"); bin != "" {
		return bin, nil
	}
	dir, err := os.MkdirTemp("", "tidemark-bin-")
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, "tidemark")
	cmd := exec.Command("go", "build", "-trimpath", "-o", bin, "./cmd/tidemark")
	cmd.Dir = Root()
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build tidemark: %w\n%s", err, out)
	}
	return bin, nil
})

// Binary returns the path of the tidemark binary under test: $TESTKIT_BIN, or a new
// build of this tree.
func Binary(t testing.TB) string {
	t.Helper()
	refuseInUnitStage(t)
	bin, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// Server is the process of a node: a single Tidemark that flags alone configure, or a node of a
// Cluster.
type Server struct {
	rig.Process
	// Node describes a node of a Cluster, and is nil for a single server.
	Node *rig.Node

	T     testing.TB
	Dir   string   // data directory
	Port  int      // port for clients, kept across restarts
	Admin string   // host:port of the admin listener
	Args  []string // further flags
	Wrap  []string // command that runs the server, for example strace
	// Program is the binary that the next start runs, for example an earlier release. If it
	// is empty, that is Binary, or the program of the cluster.
	Program string
	// LogLines is how much of the log a failed test prints; 80 lines if it is 0.
	LogLines int
}

// StartServer starts tidemark in dir, or in a new data directory if dir is empty, and
// waits until it is ready. The process is killed when the test ends.
func StartServer(t testing.TB, dir string, args ...string) *Server {
	t.Helper()
	return StartServerOf(t, Binary(t), dir, args...)
}

// StartServerOf is like StartServer, with another binary.
func StartServerOf(t testing.TB, program, dir string, args ...string) *Server {
	t.Helper()
	if dir == "" {
		dir = t.TempDir()
	}
	s := &Server{T: t, Dir: dir, Port: FreePort(t), Args: args, Program: program}
	s.Admin = fmt.Sprintf("127.0.0.1:%d", FreePort(t))
	s.killAtEnd()
	s.Start()
	return s
}

// killAtEnd kills the server when the test ends, and prints its log if the test failed.
func (s *Server) killAtEnd() {
	t := s.T
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() && s.Pid() != 0 {
			t.Logf("log of the server at %s:\n%s", s.Bootstrap(), s.Tail(cmp.Or(s.LogLines, 80)))
		}
	})
}

// Bootstrap returns host:port for clients.
func (s *Server) Bootstrap() string {
	if s.Node != nil {
		return s.Node.Bootstrap()
	}
	return fmt.Sprintf("127.0.0.1:%d", s.Port)
}

// StartTimeout is how long a server may take to start. It is generous for slow
// machines, and tests do not measure with it.
const StartTimeout = Patience

// Start starts the process and waits until it answers on the client port.
func (s *Server) Start() {
	s.T.Helper()
	if err := s.TryStart(StartTimeout); err != nil {
		s.T.Fatal(err)
	}
}

// TryStart is like Start, but returns an error and does not fail the test.
func (s *Server) TryStart(within time.Duration) error {
	if err := s.Spawn(); err != nil {
		return err
	}
	return s.Await(within)
}

// Spawn starts the process and does not wait. A node of a cluster answers only when enough
// others run.
func (s *Server) Spawn() error {
	if s.Node != nil {
		return s.Exec(slices.Concat(s.Wrap, s.Node.Command(s.Program), s.Args)...)
	}
	program := s.Program
	if program == "" {
		program = Binary(s.T)
	}
	return s.Exec(slices.Concat(s.Wrap, []string{program, "server", "--data-dir", s.Dir, "--admin", s.Admin, "--listen", s.Bootstrap()}, s.Args)...)
}

// Await waits until the process answers on the client port.
func (s *Server) Await(within time.Duration) error {
	if s.Node != nil {
		return s.AwaitAnswer(within, s.Node.Answers)
	}
	return s.AwaitAnswer(within, func(deadline time.Time) bool { return rig.Answers(s.Bootstrap(), nil, deadline) })
}

// Freeze stops the process with SIGSTOP and waits until none of its threads can run.
// From then on, the server sends nothing and writes nothing. The test can then kill it.
func (s *Server) Freeze() {
	s.T.Helper()
	must(s.T, s.Pause())
}

// jvmTerminated is the status with which a JVM ends after SIGTERM and its shutdown hooks.
const jvmTerminated = 143

// Stop stops the process with SIGTERM, waits for it, and fails the test unless it ends cleanly.
func (s *Server) Stop() {
	s.T.Helper()
	must(s.T, s.stop())
}

func (s *Server) stop() error {
	want := 0
	if s.Node != nil && s.Node.System == rig.Kafka {
		want = jvmTerminated
	}
	if code := s.Terminate(); code != want {
		return fmt.Errorf("server ended with status %d after SIGTERM\n%s", code, s.Tail(40))
	}
	return nil
}

// Restart stops the server cleanly and starts it again with the same data directory.
func (s *Server) Restart() {
	s.T.Helper()
	s.Stop()
	s.Start()
}
