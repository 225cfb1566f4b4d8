package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
)

const rootExample = `  tidemark server                            # a node on 127.0.0.1:9092, with its data in ./data
  tidemark topic create orders               # in another terminal
  echo hello | tidemark produce orders
  tidemark consume orders --group billing --count 1
  tidemark lines -b kafka.example:9092       # the lag of all groups, on any Kafka cluster
  tidemark with --nodes 3 -- pytest          # your tests, with a cluster of their own`

// WhereTheManualIs is a paragraph of the help, and of the first manual page.
const WhereTheManualIs = "Messages name pages of the manual, such as docs/operations/troubleshooting.md. They are in a checkout,\n" +
	"and in share/doc/tidemark of an archive, of /usr after a package, or of /usr/local after \"make install\"."

// helpGroups has each command of the first level once, in the order of the help. test/releases finds the commands by
// the form of the titles.
var helpGroups = []struct{ title, commands string }{
	{"The usual commands", "server topic produce consume lines"},
	{"To see what is going on", "console why group queue offsets txn exporter"},
	{"To develop and test an application", "with schema push outbox connect drill bench"},
	{"To run a cluster", "cluster config apply change disk mirror remote backup"},
	{"To control access", "user acl quota security"},
	{"To find out what an outage has done", "history evidence reconcile quarantine log support"},
	{"To set up this program", "context completion version"},
}

// HelpGroup is the commands for one purpose.
type HelpGroup struct {
	Title    string
	Commands []*cobra.Command
}

// HelpGroups returns the commands right below root, as the help lists them.
func HelpGroups(root *cobra.Command) []HelpGroup {
	byName := map[string]*cobra.Command{}
	for _, cmd := range root.Commands() {
		byName[cmd.Name()] = cmd
	}
	var groups []HelpGroup
	for _, row := range helpGroups {
		group := HelpGroup{Title: row.title}
		for name := range strings.FieldsSeq(row.commands) {
			if cmd := byName[name]; cmd != nil { // a running node has only "server"
				group.Commands = append(group.Commands, cmd)
			}
		}
		groups = append(groups, group)
	}
	return groups
}

// groupHelp replaces the usage text of root alone. Cobra's own groups would sort the usual commands by name.
func groupHelp(root *cobra.Command) {
	usage := root.UsageFunc()
	root.SetUsageFunc(func(cmd *cobra.Command) error {
		if cmd != root {
			return usage(cmd)
		}
		writeRootUsage(root.OutOrStderr(), root)
		return nil
	})
}

func writeRootUsage(w io.Writer, root *cobra.Command) {
	fmt.Fprint(w, "Usage:\n  tidemark COMMAND [flags]\n")
	for i, group := range HelpGroups(root) {
		fmt.Fprintf(w, "\n%s:\n", group.Title)
		for _, cmd := range group.Commands {
			fmt.Fprintf(w, "  %-*s %s\n", cmd.NamePadding(), cmd.Name(), cmd.Short)
		}
		if i == 0 {
			fmt.Fprintf(w, "\nExamples:\n%s\n", root.Example)
		}
	}
	fmt.Fprintf(w, "\nFlags:\n%s\n%s\n\n", root.LocalFlags().FlagUsagesWrapped(120), WhereTheManualIs)
	fmt.Fprint(w, "Exit codes: 0 pass, 1 tool error, 2 finding, 3 inconclusive, 4 refused.\n\n"+
		"\"tidemark COMMAND --help\" explains a command. If you know Kafka's script for the task, write it after\n"+
		"\"tidemark\" to see the command for it: tidemark kafka-topics --list\n")
}
