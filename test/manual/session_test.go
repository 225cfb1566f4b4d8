package manual

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// patience is how long a page may take. It is generous, for overloaded machines.
const patience = 10 * time.Minute

// session is one reader's way through some blocks, written as one script.
type session struct {
	t      *testing.T
	home   string // where the commands run
	state  string // the output of each block, and what testdata/bin notes about servers
	ports  ports
	script strings.Builder
}

// follow does what a page says. checkout tells whether its reader stands in a checkout.
func follow(t *testing.T, page []byte, checkout bool) error {
	t.Helper()
	blocks, err := readBlocks(page)
	if err != nil {
		return err
	}
	blocks = runnable(t, blocks)
	if len(blocks) == 0 {
		return errors.New("no block is run")
	}
	for len(blocks) > 0 {
		n := 1 + slices.IndexFunc(blocks[1:], func(b block) bool { return b.afresh })
		n = cmp.Or(n, len(blocks))
		if err := newSession(t, checkout).run(blocks[:n]); err != nil {
			return err
		}
		blocks = blocks[n:]
	}
	return nil
}

// optional are the programs that pages use and a machine may lack. Debian's packages have the same names.
var optional = regexp.MustCompile(`(?m)(?:^|[|(] ?)\s*(openssl|kcat|curl) `)

// runnable returns the blocks that are run, and the output of those.
func runnable(t *testing.T, blocks []block) []block {
	t.Helper()
	var kept []block
	ran, afresh := false, false
	for _, b := range blocks {
		afresh = afresh || b.afresh
		if !b.output {
			ran = !b.notRun && (!b.slow || testkit.Soak())
		}
		if ran && b.language != "" {
			var setup string
			setup, ran = libraries[b.language](t)
			b.before = append(b.before, setup)
		}
		if !ran || b.notRun {
			continue
		}
		for _, m := range optional.FindAllStringSubmatch(b.commands(), -1) {
			testkit.NeedProgram(t, m[1], m[1])
		}
		b.afresh, afresh = afresh, false
		kept = append(kept, b)
	}
	return kept
}

func newSession(t *testing.T, checkout bool) *session {
	t.Helper()
	s := &session{t: t, home: t.TempDir(), state: t.TempDir()}
	// A node from "cluster init" also takes the three ports after its own.
	s.ports = ports{free: func() int { return testkit.FreePorts(t, 4) }, given: map[[2]int]int{}}
	must(t, os.Mkdir(filepath.Join(s.home, "bin"), 0o755))
	if !checkout {
		must(t, os.Symlink(filepath.Join(standIns(), "tidemark"), filepath.Join(s.home, "bin", "tidemark")))
		return s
	}
	// In a new home, go would start a process of its own for its counters, which outlives the script.
	must(t, os.MkdirAll(filepath.Join(s.home, ".config/go/telemetry"), 0o755))
	must(t, os.WriteFile(filepath.Join(s.home, ".config/go/telemetry/mode"), []byte("off"), 0o644))
	// A copy, because go refuses to embed links. What a checkout has made stays behind.
	entries, err := os.ReadDir(testkit.Root())
	must(t, err)
	args := []string{"-R"}
	for _, e := range entries {
		if !slices.Contains([]string{"bin", "data", "dist", "test", ".git"}, e.Name()) {
			args = append(args, filepath.Join(testkit.Root(), e.Name()))
		}
	}
	testkit.Run(t, "cp", append(args, s.home)...)
	// Of the tests, "make install" needs the lists to which the manual links.
	lists, err := filepath.Glob(filepath.Join(testkit.Root(), "test", "*.md"))
	must(t, err)
	must(t, os.Mkdir(filepath.Join(s.home, "test"), 0o755))
	testkit.Run(t, "cp", append(lists, filepath.Join(s.home, "test"))...)
	return s
}

func standIns() string { return filepath.Join(testkit.Root(), "test", "manual", "testdata", "bin") }

func (s *session) run(blocks []block) error {
	s.script.WriteString("set -eo pipefail\n")
	for _, b := range blocks {
		if b.output {
			continue
		}
		if err := s.add(b); err != nil {
			return fmt.Errorf("line %d: %w", b.line, err)
		}
	}
	s.script.WriteString("await-servers\n")
	if err := s.execute(); err != nil {
		line := strings.TrimSpace(s.read("line"))
		return fmt.Errorf("line %s: %w\n%s%s", line, err, s.read(line+".out"), s.serverLogs())
	}
	printed := ""
	for _, b := range blocks {
		if !b.output {
			printed = s.read(fmt.Sprint(b.line, ".out"))
			continue
		}
		if err := s.compare(b.text, printed); err != nil {
			return fmt.Errorf("line %d: %w", b.line, err)
		}
	}
	return nil
}

// background finds the & after a server, which the stand-in makes needless: it would let the next command overtake it.
var background = regexp.MustCompile(`(?m)(tidemark server\b(?:.*\\\n)*.*[^&])&[ \t]*(#.*)?$`)

// add appends a block to the script.
func (s *session) add(b block) error {
	fmt.Fprintf(&s.script, "echo %d >%q/line; exec >%[2]q/%[1]d.out 2>&1\n", b.line, s.state)
	text := b.commands()
	switch {
	case b.file != "":
		text = fmt.Sprintf("mkdir -p \"$(dirname %s)\"; cat %s%[1]s <<'END OF BLOCK'\n%[3]sEND OF BLOCK\n",
			b.file, map[bool]string{false: ">", true: ">>"}[b.appends], b.text)
	case b.exit != 0:
		text = fmt.Sprintf("set +e; export MANUAL_FOREGROUND=1\n%scode=$?; set -e; unset MANUAL_FOREGROUND\n"+
			"[ $code = %d ] || { echo \"the exit code is $code, not %[2]d\"; exit 1; }\n", text, b.exit)
	}
	text = strings.Join(append(slices.Clone(b.before), background.ReplaceAllString(text, "$1")), "\n")
	text, err := s.ports.confine(text, s.home)
	if err != nil {
		return err
	}
	// LISTEN, ADMIN and REGISTRY are those of "make run" too.
	fmt.Fprintf(&s.script, "export LISTEN=127.0.0.1:%d ADMIN=127.0.0.1:%d REGISTRY=127.0.0.1:0 MANUAL_BROKER=127.0.0.1:%[1]d\n%[3]s",
		s.ports.of(1, clientPort), s.ports.of(1, adminPort), text)
	return nil
}

// execute runs the script, and then ends all that it has started.
func (s *session) execute() error {
	path := filepath.Join(s.state, "script")
	must(s.t, os.WriteFile(path, []byte(s.script.String()), 0o644))
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", path)
	cmd.Dir, cmd.Env, cmd.SysProcAttr = s.home, s.environment(), &syscall.SysProcAttr{Setpgid: true}
	must(s.t, cmd.Start())
	err := cmd.Wait()
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	locks, _ := filepath.Glob(filepath.Join(s.state, "*.lock"))
	for _, lock := range locks { // a server that is not gone yet may still make files
		testkit.Run(s.t, "flock", lock, "true")
	}
	return err
}

func (s *session) environment() []string {
	env := slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^(TIDEMARK_|KAFKA_|MAKE|MFLAGS|XDG_|GIT_|SUDO=|GOBIN=|PREFIX=|DESTDIR=|DATA=)`).MatchString)
	// Go's caches and settings lie below the real home.
	for _, name := range []string{"GOCACHE", "GOMODCACHE", "GOENV"} {
		value, err := exec.Command("go", "env", name).Output()
		must(s.t, err)
		env = append(env, name+"="+strings.TrimSpace(string(value)))
	}
	return append(env, "HOME="+s.home, "GOPATH="+filepath.Join(s.home, "go"), "PATH="+standIns()+":"+os.Getenv("PATH"), "GO=go-without-linking",
		"GIT_ALLOW_PROTOCOL=file", "MANUAL_PATH="+os.Getenv("PATH"), "MANUAL_STATE="+s.state, "MANUAL_BIN="+testkit.Binary(s.t))
}

// compare looks for each line that a page shows in what was printed.
func (s *session) compare(shown, printed string) error {
	shown, err := s.ports.confine(shown, s.home)
	if err != nil {
		return err
	}
	var folded strings.Builder
	for line := range strings.Lines(printed) {
		folded.WriteString(strings.Join(strings.Fields(line), " ") + "\n")
	}
	for line := range strings.Lines(shown) {
		line = strings.Join(strings.Fields(line), " ")
		if !regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(line), `\.\.\.`, ".*")).MatchString(folded.String()) {
			return fmt.Errorf("the page shows %q, but this was printed:\n%s", line, printed)
		}
	}
	return nil
}

func (s *session) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.state, name))
	return string(text)
}

func (s *session) serverLogs() string {
	var out strings.Builder
	logs, _ := filepath.Glob(filepath.Join(s.state, "*.log"))
	for _, log := range logs {
		lines := strings.SplitAfter(s.read(filepath.Base(log)), "\n")
		fmt.Fprintf(&out, "--- %s%s", lines[0], strings.Join(lines[max(1, len(lines)-15):], ""))
	}
	return out.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
