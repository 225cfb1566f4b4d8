package testkit

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Root returns the repository's root directory, which contains cmd/tidemark. Tests run
// in their package's directory, so Root searches from there upwards. The source paths
// in the binary cannot be used, because tests are built with -trimpath.
var Root = sync.OnceValue(func() string {
	dir, err := os.Getwd()
	if err != nil {
		panic("testkit: no working directory: " + err.Error())
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "cmd", "tidemark")); err == nil {
			return dir
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			panic("testkit: the tests run outside the repository")
		}
		dir = parent
	}
})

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
	bin, err := buildOnce()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// Server is a tidemark process on loopback.
type Server struct {
	T     testing.TB
	Dir   string   // data directory
	Port  int      // port for clients, kept across restarts
	TLS   int      // port of the TLS listener, 0 without one
	Admin string   // host:port of the admin listener
	Args  []string // further flags
	Wrap  []string // command that runs the server, for example strace
	// Program is the binary that the next start runs, for example an earlier release. If it
	// is empty, that is Binary.
	Program string
	// LogLines is how much of the log a failed test prints; 80 lines if it is 0.
	LogLines int

	config string // file with all settings of a cluster's node
	host   string // of such a node
	cmd    *exec.Cmd
	log    *syncBuffer
	done   chan struct{}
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
	s.launch()
	return s
}

// StartTLSServer is like StartServer, with a second listener called SSL. args contain
// its TLS settings.
func StartTLSServer(t testing.TB, args ...string) *Server {
	t.Helper()
	port := FreePorts(t, 2)
	s := &Server{T: t, Dir: t.TempDir(), Port: port, TLS: port + 1, Args: args}
	s.launch()
	return s
}

// NewNode returns a node of a cluster that is not started yet. Its configuration file must
// let it serve clients on host and port.
func NewNode(t testing.TB, config, host string, port int) *Server {
	t.Helper()
	s := &Server{T: t, Port: port, Admin: fmt.Sprintf("%s:%d", host, FreePort(t)), config: config, host: host}
	s.killAtEnd()
	return s
}

// launch starts the server for the first time.
func (s *Server) launch() {
	s.T.Helper()
	s.Admin = fmt.Sprintf("127.0.0.1:%d", FreePort(s.T))
	s.killAtEnd()
	s.Start()
}

// killAtEnd kills the server when the test ends, and prints its log if the test failed.
func (s *Server) killAtEnd() {
	t := s.T
	t.Cleanup(func() {
		s.Kill()
		if t.Failed() && s.log != nil {
			t.Logf("server log:\n%s", tail(s.log.String(), cmp.Or(s.LogLines, 80)))
		}
	})
}

// Secure returns host:port of the TLS listener.
func (s *Server) Secure() string { return fmt.Sprintf("localhost:%d", s.TLS) }

// listen returns the flags that set the server's listeners.
func (s *Server) listen() []string {
	if s.TLS == 0 {
		return []string{"--listen", s.Bootstrap()}
	}
	return []string{
		"--set", fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,SSL://127.0.0.1:%d,CONTROLLER://127.0.0.1:0", s.Port, s.TLS),
		"--set", fmt.Sprintf("advertised.listeners=PLAINTEXT://127.0.0.1:%d,SSL://localhost:%d", s.Port, s.TLS),
		"--set", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
	}
}

// Bootstrap returns host:port for clients.
func (s *Server) Bootstrap() string { return fmt.Sprintf("%s:%d", cmp.Or(s.host, "127.0.0.1"), s.Port) }

// Pid returns the process id of the running server.
func (s *Server) Pid() int { return s.cmd.Process.Pid }

// Log returns what the server has written so far.
func (s *Server) Log() string { return s.log.String() }

// StartTimeout is how long a server may take to start. It is generous for slow
// machines, and tests do not measure with it.
const StartTimeout = 2 * time.Minute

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
	args := append(append([]string{"server", "--data-dir", s.Dir, "--admin", s.Admin}, s.listen()...), s.Args...)
	if s.config != "" {
		args = []string{"server", "--config", s.config, "--admin", s.Admin}
	}
	program := s.Program
	if program == "" {
		program = Binary(s.T)
	}
	argv := append(append([]string{}, s.Wrap...), append([]string{program}, args...)...)
	s.cmd = exec.Command(argv[0], argv[1:]...)
	if s.log == nil {
		s.log = &syncBuffer{}
	}
	s.cmd.Stdout, s.cmd.Stderr = s.log, s.log
	s.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := s.cmd.Start(); err != nil {
		return err
	}
	done := make(chan struct{})
	s.done = done
	go func(c *exec.Cmd) { _ = c.Wait(); close(done) }(s.cmd)
	return nil
}

// Await waits until the process answers on the client port.
func (s *Server) Await(within time.Duration) error {
	deadline := time.Now().Add(within)
	for time.Now().Before(deadline) {
		select {
		case <-s.done:
			return fmt.Errorf("server ended while starting: %v\n%s", s.cmd.ProcessState, tail(s.log.String(), 30))
		default:
		}
		if answers(s.Bootstrap(), deadline) {
			return nil
		}
		time.Sleep(2 * time.Millisecond)
	}
	return errors.New("server did not answer in time")
}

// answers reports whether a broker answers ApiVersions v0. A successful connection is
// not enough, because a server binds its ports before it serves.
func answers(addr string, deadline time.Time) bool {
	c, err := net.DialTimeout("tcp", addr, time.Second)
	if err != nil {
		return false
	}
	defer c.Close()
	_ = c.SetDeadline(deadline)
	if _, err := c.Write([]byte{0, 0, 0, 11, 0, 18, 0, 0, 0, 0, 0, 1, 0, 1, 'x'}); err != nil {
		return false
	}
	_, err = io.ReadFull(c, make([]byte, 8))
	return err == nil
}

// Running reports whether the process that was started last has not ended.
func (s *Server) Running() bool {
	select {
	case <-s.done:
		return false
	default:
		return s.done != nil
	}
}

// Kill ends the process with SIGKILL and waits for it.
func (s *Server) Kill() { s.signal(syscall.SIGKILL) }

// Freeze stops the process with SIGSTOP and waits until none of its threads can run.
// From then on, the server sends nothing and writes nothing. The test can then kill it.
func (s *Server) Freeze() {
	s.T.Helper()
	if err := s.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		s.T.Fatalf("SIGSTOP: %v", err)
	}
	deadline := time.Now().Add(30 * time.Second)
	for !frozen(s.Pid()) {
		if time.Now().After(deadline) {
			s.T.Fatalf("the server goes on after SIGSTOP")
		}
		time.Sleep(100 * time.Microsecond)
	}
}

// Thaw lets a frozen process go on.
func (s *Server) Thaw() { _ = s.cmd.Process.Signal(syscall.SIGCONT) }

// frozen reports whether every thread of a process is stopped or waits in the kernel
// for a disk. A thread that waits there stops before it returns to the program.
func frozen(pid int) bool {
	stats, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(stats) == 0 {
		return false
	}
	for _, path := range stats {
		b, err := os.ReadFile(path)
		if err != nil {
			return false
		}
		_, state, _ := strings.Cut(string(b[strings.LastIndexByte(string(b), ')')+1:]), " ")
		if !strings.HasPrefix(state, "T") && !strings.HasPrefix(state, "D") {
			return false
		}
	}
	return true
}

// Stop stops the process with SIGTERM, waits for it, and fails the test unless its exit
// status is 0.
func (s *Server) Stop() {
	s.T.Helper()
	s.signal(syscall.SIGTERM)
	if code := s.cmd.ProcessState.ExitCode(); code != 0 {
		s.T.Fatalf("server ended with status %d after SIGTERM\n%s", code, tail(s.log.String(), 40))
	}
}

// Restart stops the server cleanly and starts it again with the same data directory.
func (s *Server) Restart() {
	s.T.Helper()
	s.Stop()
	s.Start()
}

func (s *Server) signal(sig syscall.Signal) {
	if s.cmd == nil || s.cmd.Process == nil {
		return
	}
	select {
	case <-s.done:
		return
	default:
	}
	_ = s.cmd.Process.Signal(sig)
	select {
	case <-s.done:
	case <-time.After(60 * time.Second):
		_ = s.cmd.Process.Kill()
		<-s.done
	}
}

// syncBuffer keeps the newest output of a process, at most 4 MiB.
type syncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.buf.Len() > 4<<20 {
		b.buf.Next(b.buf.Len() / 2)
	}
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

func tail(s string, lines int) string {
	var all []string
	sc := bufio.NewScanner(strings.NewReader(s))
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		all = append(all, sc.Text())
	}
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}
