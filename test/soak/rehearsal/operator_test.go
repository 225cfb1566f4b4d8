package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app/contexts"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// operator is a shell in a directory of its own, in which "tidemark" works on the new cluster.
type operator struct {
	t   *testing.T
	dir string
	// manual is the text of both pages.
	manual string
}

func newOperator(t *testing.T) *operator {
	t.Helper()
	o := &operator{t: t, dir: t.TempDir()}
	for _, page := range []string{"mirror.md", "moving.md"} {
		text, err := os.ReadFile(filepath.Join(testkit.Root(), "docs", page))
		o.must(err)
		o.manual += string(text)
	}
	for _, name := range []string{"bin", "contexts", "sources"} {
		o.must(os.Mkdir(o.path(name), 0o700))
	}
	patient := fmt.Sprintf("#!/bin/sh\nexec '%s' --timeout 1m \"$@\"\n", testkit.Binary(t)) // for a busy machine
	o.must(os.WriteFile(o.path("bin/tidemark"), []byte(patient), 0o700))
	return o
}

func (o *operator) path(name string) string { return filepath.Join(o.dir, name) }

func (o *operator) must(errs ...error) {
	o.t.Helper()
	if err := errors.Join(errs...); err != nil {
		o.t.Fatal(err)
	}
}

func (o *operator) write(name string, lines ...string) {
	o.t.Helper()
	o.must(os.WriteFile(o.path(name), []byte(strings.Join(lines, "\n")+"\n"), 0o600))
}

// documented returns a command that the manual has as a line of a code block.
func (o *operator) documented(command string) string {
	o.t.Helper()
	if !strings.Contains(o.manual, "    "+command+"\n") && !strings.Contains(o.manual, "    $ "+command+"\n") {
		o.t.Fatalf("the manual does not have the command: %s", command)
	}
	return command
}

// about is documented for a command whose example in the manual is about the topic orders.
func (o *operator) about(topic, command string) string {
	o.t.Helper()
	return strings.ReplaceAll(o.documented(command), "orders", topic)
}

func (o *operator) shell(command string) []string {
	return []string{
		"env", "-C", o.dir, "PATH=" + o.path("bin") + ":" + os.Getenv("PATH"), contexts.EnvDir + "=" + o.path("contexts"),
		"TIDEMARK_CONTEXT=new", "sh", "-c", "exec " + command,
	}
}

// try runs a command, and returns what it has printed and its exit code.
func (o *operator) try(command string) (string, int) {
	o.t.Helper()
	ctx, cancel := context.WithTimeout(o.t.Context(), testkit.Patience)
	defer cancel()
	argv := o.shell(command)
	cmd := exec.CommandContext(ctx, argv[0], argv[1:]...)
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited || ctx.Err() != nil {
		o.t.Fatalf("$ %s\n%s%v", command, out, errors.Join(err, ctx.Err()))
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// exitUndecided is the exit code of a command that could not see all that it needs.
const exitUndecided = 3

// expect runs a command until it is decided. It must then have an exit code, and print some patterns.
func (o *operator) expect(wantCode int, command string, patterns ...string) (out string) {
	o.t.Helper()
	var code int
	testkit.Await(o.t, command, func(context.Context) error {
		out, code = o.try(command)
		if code == exitUndecided {
			return errors.New(out)
		}
		return nil
	})
	o.t.Logf("$ %s\n%s[exit code %d]", command, out, code)
	if code != wantCode {
		o.t.Fatalf("the exit code should be %d", wantCode)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			o.t.Fatalf("it should print %q", pattern)
		}
	}
	return out
}

// until repeats a command until it prints a pattern.
func (o *operator) until(pattern, command string) {
	o.t.Helper()
	testkit.Await(o.t, pattern, func(context.Context) error {
		if out, _ := o.try(command); !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			return errors.New(out)
		}
		return nil
	})
}

// start starts a program that runs until it is stopped, or the test ends.
func (o *operator) start(name string, argv ...string) *rig.Process {
	o.t.Helper()
	p := &rig.Process{}
	o.must(p.Exec(argv...))
	o.t.Cleanup(func() {
		p.Kill()
		if o.t.Failed() {
			o.t.Logf("%s:\n%s", name, p.Tail(25))
		}
	})
	return p
}
