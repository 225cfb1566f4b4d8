package main

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli"
)

var update = flag.Bool("update", false, "write docs/reference/commands.md")

func TestDocs(t *testing.T) {
	const path = "../../../docs/reference/commands.md"
	want := markdown(cli.Commands())
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("docs/reference/commands.md is not what the commands' help says (%v): run \"make docs\"", err)
	}
}

func markdown(root *cobra.Command) string {
	var w strings.Builder
	w.WriteString("# Commands\n\nGenerated from the commands' help by `make docs`. Do not edit. " +
		"The same text is in `tidemark COMMAND --help` and in\n`man tidemark-COMMAND`.\n")
	for i, group := range cli.HelpGroups(root) {
		fmt.Fprintf(&w, "\n%s:\n\n| command | what it does |\n|---|---|\n", group.Title)
		for _, cmd := range group.Commands {
			fmt.Fprintf(&w, "| [`%s`](#%s) | %s |\n", cli.Name(cmd), pageName(cmd), strings.ReplaceAll(cmd.Short, "|", `\|`))
		}
		if i == 0 {
			fmt.Fprintf(&w, "\n```text\n%s\n```\n", root.Example)
		}
	}
	w.WriteString("\n## Exit codes\n\n| code | meaning |\n|---|---|\n")
	for _, e := range exitCodes {
		fmt.Fprintf(&w, "| %d | %s |\n", e.code, e.meaning)
	}
	fmt.Fprintf(&w, "\n## Flags of all commands\n\n[Connecting](../start/connecting.md) explains addresses, TLS and logins.\n\n```text\n%s```\n",
		cli.FlagHelp(root.PersistentFlags(), 120))
	var earlier []describedFlags
	for _, cmd := range all(root)[1:] {
		level := "###"
		if cmd.Parent() == root {
			level = "##"
		}
		fmt.Fprintf(&w, "\n%s %s\n\n```text\n%s\n\n%s\n", level, cmd.CommandPath(), synopsis(cmd), strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)))
		if len(cmd.Aliases) > 0 {
			fmt.Fprintf(&w, "\nAlso called: %s\n", strings.Join(cmd.Aliases, ", "))
		}
		if cmd.HasExample() {
			fmt.Fprintf(&w, "\nExamples:\n%s\n", cmd.Example)
		}
		earlier = append(earlier, describedFlags{cmd, writeFlags(&w, cmd, earlier)})
		w.WriteString("```\n")
	}
	return w.String()
}

// describedFlags are the flags that the section of a command describes in full.
type describedFlags struct {
	cmd   *cobra.Command
	flags *pflag.FlagSet
}

// writeFlags describes the flags of cmd, but only names those that it shares with an earlier subcommand of its parent.
// It returns the ones that it has described.
func writeFlags(w *strings.Builder, cmd *cobra.Command, earlier []describedFlags) *pflag.FlagSet {
	const minShared, namesPerLine = 4, 6 // fewer shared flags are easier to read in place
	var shared []string
	var sibling *cobra.Command
	for _, e := range earlier {
		if e.cmd.Parent() != cmd.Parent() || cmd.Parent() == cmd.Root() {
			continue
		}
		if names := identicalFlags(cmd.LocalFlags(), e.flags); len(names) >= minShared && len(names) > len(shared) {
			shared, sibling = names, e.cmd
		}
	}
	own := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(shared, f.Name) {
			own.AddFlag(f)
		}
	})
	if own.HasAvailableFlags() {
		fmt.Fprintf(w, "\nFlags:\n%s", cli.FlagHelp(own, 120))
	}
	if sibling != nil {
		fmt.Fprintf(w, "\nFlags shared with %q:\n", sibling.CommandPath())
		for names := range slices.Chunk(shared, namesPerLine) {
			fmt.Fprintf(w, "  --%s\n", strings.Join(names, " --"))
		}
	}
	return own
}

func identicalFlags(ours, theirs *pflag.FlagSet) (names []string) {
	ours.VisitAll(func(f *pflag.Flag) {
		g := theirs.Lookup(f.Name)
		if g != nil && !f.Hidden && !g.Hidden && f.Usage == g.Usage && f.DefValue == g.DefValue && f.Shorthand == g.Shorthand {
			names = append(names, f.Name)
		}
	})
	return names
}
