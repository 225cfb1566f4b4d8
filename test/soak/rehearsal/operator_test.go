package rehearsal

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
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
	// page has the commands of docs/start/moving.md that are yet to be typed, and typed has those since the last count.
	page  []string
	typed []string
	// exported is the page's line that selects the cluster, once it has been typed.
	exported string
	// reference is the text of docs/reference/moving.md.
	reference string
}

func newOperator(t *testing.T) *operator {
	t.Helper()
	o := &operator{t: t, dir: t.TempDir()}
	page, err := os.ReadFile(filepath.Join(testkit.Root(), "docs", "start", "moving.md"))
	reference, unread := os.ReadFile(filepath.Join(testkit.Root(), "docs", "reference", "moving.md"))
	o.must(err, unread)
	o.reference = string(reference)
	for _, line := range regexp.MustCompile(`(?m)^ {4,}((?:tidemark|export) .*)$`).FindAllStringSubmatch(string(page), -1) {
		o.page = append(o.page, line[1])
	}
	for _, name := range []string{"bin", "contexts"} {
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

// next returns the next command of the page, which must begin with some words.
func (o *operator) next(start string) string {
	o.t.Helper()
	if len(o.page) == 0 || !strings.HasPrefix(o.page[0], "tidemark "+start) {
		o.t.Fatalf("the page should go on with \"tidemark %s\", and has %q", start, o.page)
	}
	command := o.page[0]
	o.page = o.page[1:]
	o.typed = append(o.typed, command)
	return command
}

// export types the page's line that selects the new cluster for all later commands.
func (o *operator) export() {
	o.t.Helper()
	if !strings.HasPrefix(o.page[0], "export ") {
		o.t.Fatalf("the page should go on with an export, and has %q", o.page)
	}
	o.exported, o.page = o.page[0]+"; ", o.page[1:]
}

// count fails if the operator has typed more than some commands of the page since the last count, or one of them twice.
func (o *operator) count(what string, most int) {
	o.t.Helper()
	o.t.Logf("checked: %s has taken %d commands", what, len(o.typed))
	if len(o.typed) > most || len(slices.Compact(slices.Sorted(slices.Values(o.typed)))) < len(o.typed) {
		o.t.Errorf("%s may take at most %d commands, and none twice: %q", what, most, o.typed)
	}
	o.typed = nil
}

// documented returns a command that the reference has as a line of a code block.
func (o *operator) documented(command string) string {
	o.t.Helper()
	if !strings.Contains(o.reference, "    "+command+"\n") {
		o.t.Fatalf("the reference does not have the command: %s", command)
	}
	return command
}

func (o *operator) shell(command string) []string {
	return []string{
		"env", "-C", o.dir, "PATH=" + o.path("bin") + ":" + os.Getenv("PATH"), contexts.EnvDir + "=" + o.path("contexts"),
		"sh", "-c", o.exported + "exec " + command,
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

// once runs a command that must succeed on its first try.
func (o *operator) once(command string) string {
	o.t.Helper()
	out, code := o.try(command)
	o.t.Logf("$ %s\n%s[exit code %d]", command, out, code)
	if code != 0 {
		o.t.Fatal("the exit code should be 0")
	}
	return out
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

// cue is something that a command prints, and what the operator does then.
type cue struct {
	words string
	act   func()
}

// follow runs a command once, and acts on each of its cues in turn. The command must then end with an exit code.
func (o *operator) follow(wantCode int, command string, cues ...cue) string {
	o.t.Helper()
	p := o.start(command, o.shell(command)...)
	for _, c := range cues {
		testkit.Until(o.t, c.words, func() bool { return strings.Contains(p.Log(), c.words) || !p.Running() })
		if !strings.Contains(p.Log(), c.words) {
			o.t.Fatalf("$ %s\nit should print %q", command, c.words)
		}
		c.act()
	}
	testkit.Until(o.t, "the end of "+command, func() bool { return !p.Running() })
	code := p.Terminate()
	o.t.Logf("$ %s\n%s[exit code %d]", command, p.Log(), code)
	if code != wantCode {
		o.t.Fatalf("the exit code should be %d", wantCode)
	}
	return p.Log()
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
