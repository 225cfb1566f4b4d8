package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli/suggest"
)

const helpWidth = 120

const rootExample = `  tidemark server                            # a node on 127.0.0.1:9092, with its data in ./data
  tidemark topic create orders               # in another terminal
  echo hello | tidemark produce orders
  tidemark consume orders --group billing --count 1
  tidemark lag -b kafka.example:9092         # the lag of all groups, on any Kafka cluster
  tidemark with --nodes 3 -- pytest          # run your tests against a temporary cluster`

// WhereTheManualIs is a paragraph of the help, and of the first manual page.
const WhereTheManualIs = "Paths such as docs/operations/troubleshooting.md refer to the manual. It is in the source tree, and in\n" +
	"share/doc/tidemark under /usr, /usr/local or the unpacked archive."

// helpGroups has each top-level command once, in the order of the help. test/releases finds the commands by the form of
// the titles.
var helpGroups = []struct{ title, commands string }{
	{"Everyday commands", "server, topic, produce, consume, lag, why, group, cluster health, config, console"},
	{"To inspect and monitor", "queue, offsets, txn, exporter"},
	{"To develop and test applications", "with, schema, push, outbox, connect, drill, bench"},
	{"To operate a cluster", "cluster, apply, change, disk, mirror, tiered, backup"},
	{"To control access", "user, acl, quota, security"},
	{"To investigate an incident", "history, snapshot, reconcile, dlq, log, support"},
	{"To set up the command line", "context, completion, version"},
}

// HelpGroup is the commands for one purpose.
type HelpGroup struct {
	Title    string
	Commands []*cobra.Command
}

// HelpGroups returns the commands that the main help lists.
func HelpGroups(root *cobra.Command) []HelpGroup {
	var groups []HelpGroup
	for _, row := range helpGroups {
		group := HelpGroup{Title: row.title}
		for name := range strings.SplitSeq(row.commands, ", ") {
			if cmd, rest, err := root.Find(strings.Fields(name)); err == nil && len(rest) == 0 { // a node has only "server"
				group.Commands = append(group.Commands, cmd)
			}
		}
		groups = append(groups, group)
	}
	return groups
}

// Name returns what one types after "tidemark" to run cmd.
func Name(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" ")
}

// writeHelp starts with what most readers need: one line, the usage and examples. The description and the flags follow.
func writeHelp(w io.Writer, cmd *cobra.Command) {
	if !cmd.HasParent() {
		writeRootHelp(w, cmd)
		return
	}
	section := func(title, text string) {
		if text = strings.TrimRight(text, "\n"); text != "" {
			fmt.Fprintf(w, "\n%s:\n%s\n", title, text)
		}
	}
	fmt.Fprintln(w, cmd.Short)
	section("Usage", usageLines(cmd))
	section("Examples", cmd.Example)
	section("Available Commands", subcommandLines(cmd))
	section("Shortcuts", shortcutLines(cmd))
	if text := description(cmd); text != "" {
		fmt.Fprintf(w, "\n%s\n", text)
	}
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(w, "\nAliases: %s\n", strings.Join(cmd.Aliases, ", "))
	}
	section("Flags", FlagHelp(ownFlags(cmd), helpWidth))
	fmt.Fprint(w, "\nGlobal flags: -b HOST:PORT, --command-config FILE, --context NAME, --json, --timeout DURATION. See \"tidemark --help\".\n")
}

func usageLines(cmd *cobra.Command) (text string) {
	if cmd.Runnable() {
		text += "  " + cmd.UseLine() + "\n"
	}
	if cmd.HasAvailableSubCommands() {
		text += "  " + cmd.CommandPath() + " COMMAND [flags]\n"
	}
	return text
}

func subcommandLines(parent *cobra.Command) string {
	var text strings.Builder
	for _, cmd := range parent.Commands() {
		if cmd.IsAvailableCommand() {
			fmt.Fprintf(&text, "  %-*s %s\n", cmd.NamePadding(), cmd.Name(), cmd.Short)
		}
	}
	return text.String()
}

func shortcutLines(parent *cobra.Command) string {
	var text strings.Builder
	for _, s := range suggest.Shortcuts {
		if name, ok := strings.CutPrefix(s.Name, Name(parent)+" "); ok {
			fmt.Fprintf(&text, "  %-12s %s (same as \"tidemark %s\")\n", name, s.Short, s.To)
		}
	}
	return text.String()
}

// description returns the long help of cmd, without a first sentence that only repeats the short one.
func description(cmd *cobra.Command) string {
	return strings.TrimSpace(strings.TrimPrefix(cmd.Long, cmd.Short+"."))
}

// ownFlags returns the flags of cmd that not every command has.
func ownFlags(cmd *cobra.Command) *pflag.FlagSet {
	own := pflag.NewFlagSet(cmd.Name(), pflag.ContinueOnError)
	add := func(f *pflag.Flag) {
		if f.Name != "help" && cmd.Root().PersistentFlags().Lookup(f.Name) != f {
			own.AddFlag(f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	return own
}

// FlagHelp lists flags, wrapped at width unless that is 0. It leaves out the "[=true|false]" that pflag would append to
// every boolean flag.
func FlagHelp(flags *pflag.FlagSet, width int) string {
	shown := pflag.NewFlagSet(flags.Name(), pflag.ContinueOnError)
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag
		}
		shown.AddFlag(&plain)
	})
	return shown.FlagUsagesWrapped(width)
}

func writeRootHelp(w io.Writer, root *cobra.Command) {
	fmt.Fprintf(w, "%s\n\nUsage:\n  tidemark COMMAND [flags]\n", root.Long)
	for i, group := range HelpGroups(root) {
		fmt.Fprintf(w, "\n%s:\n", group.Title)
		for _, cmd := range group.Commands {
			fmt.Fprintf(w, "  %-15s %s\n", Name(cmd), cmd.Short)
		}
		if i == 0 {
			fmt.Fprintf(w, "\nExamples:\n%s\n", root.Example)
		}
	}
	fmt.Fprintf(w, "\nFlags:\n%s\n%s\n\n", FlagHelp(root.LocalFlags(), helpWidth), WhereTheManualIs)
	fmt.Fprint(w, "Exit codes: 0 pass, 1 tool error, 2 finding, 3 inconclusive, 4 refused.\n\n"+
		"Run \"tidemark COMMAND --help\" for details. Common commands and flags of Kafka's scripts, rpk and kcat work too,\n"+
		"as in \"tidemark kafka-topics --list\" or \"tidemark topic consume orders --from-beginning\".\n")
}
