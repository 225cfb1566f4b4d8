package main

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// typeset returns pages as a reader sees them, with single blanks between the words.
func typeset(t *testing.T, source string, files ...string) string {
	t.Helper()
	testkit.NeedProgram(t, "groff", "groff-base")
	var warnings strings.Builder
	cmd := exec.Command("groff", append([]string{"-man", "-Tutf8", "-ww", "-rLL=2000n", "-P-cbou"}, files...)...)
	cmd.Stdin, cmd.Stderr = strings.NewReader(source), &warnings
	out, err := cmd.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("groff: %v\n%s", err, &warnings)
	}
	return fold(string(out))
}

func fold(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestManualPagesSayAllOfTheHelp(t *testing.T) {
	dir := t.TempDir()
	if err := write(dir); err != nil {
		t.Fatal(err)
	}
	commands := all(cli.Commands())
	var files []string
	for _, cmd := range commands {
		files = append(files, filepath.Join(dir, "man", "man1", pageName(cmd)+".1"))
	}
	seen := typeset(t, "", files...)
	for _, cmd := range commands {
		wanted := []string{cmd.Short, cmd.Long, cmd.Example, synopsis(cmd)}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			if _, usage := pflag.UnquoteUsage(f); !f.Hidden {
				wanted = append(wanted, "--"+f.Name, usage)
			}
		})
		for _, want := range wanted {
			if !strings.Contains(seen, fold(want)) {
				t.Errorf("the page of %s lacks %q", cmd.CommandPath(), want)
			}
		}
	}
}

func TestHelpStaysText(t *testing.T) {
	const text = ".so file\n'br\n\\fB %k\\n \"a\" `b` ~ ^ --c __d__ µs →"
	if seen := typeset(t, manPage(&cobra.Command{Use: "x", Short: "y", Long: text})); !strings.Contains(seen, fold(text)) {
		t.Errorf("the page reads %q", seen)
	}
}
