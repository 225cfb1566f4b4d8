package main

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli"
)

// manPage returns a command's help in roff. The generator of cobra reads help as Markdown, which
// ours is not: it would take __consumer_offsets for emphasis, and join the rows of tables.
func manPage(cmd *cobra.Command) string {
	var w strings.Builder
	fmt.Fprintf(&w, ".TH %s 1 \"\" Tidemark \"Tidemark Manual\"\n.ad l\n.nh\n", roff(strings.ToUpper(pageName(cmd))))
	fmt.Fprintf(&w, ".SH NAME\n%s \\- %s\n.SH SYNOPSIS\n%s\n.SH DESCRIPTION\n", roff(pageName(cmd)), roff(cmd.Short), roff(synopsis(cmd)))
	for paragraph := range strings.SplitSeq(strings.Trim(cmp.Or(cmd.Long, cmd.Short), "\n"), "\n\n") {
		if strings.Contains(paragraph, "  ") || strings.Contains(paragraph, "\t") { // laid out by hand
			fmt.Fprintf(&w, ".PP\n.nf\n%s\n.fi\n", roff(paragraph))
		} else {
			fmt.Fprintf(&w, ".PP\n%s\n", roff(paragraph))
		}
	}
	if len(cmd.Aliases) > 0 {
		fmt.Fprintf(&w, ".PP\nAlso called: %s\n", roff(strings.Join(cmd.Aliases, ", ")))
	}
	if cmd.HasAvailableSubCommands() {
		w.WriteString(".SH COMMANDS\n")
		manCommands(&w, cmd)
	}
	manFlags(&w, "OPTIONS", cmd.LocalFlags())
	manFlags(&w, "GLOBAL OPTIONS", cmd.InheritedFlags())
	if cmd.HasExample() {
		fmt.Fprintf(&w, ".SH EXAMPLES\n.nf\n%s\n.fi\n", roff(cmd.Example))
	}
	w.WriteString(".SH EXIT STATUS\n")
	for _, e := range exitCodes {
		fmt.Fprintf(&w, ".TP\n%d\n%s\n", e.code, roff(e.meaning))
	}
	if cmd.HasParent() {
		fmt.Fprintf(&w, ".SH SEE ALSO\n.BR %s (1)\n", roff(pageName(cmd.Parent())))
	} else {
		fmt.Fprintf(&w, ".SH SEE ALSO\n%s\n", roff(cli.WhereTheManualIs))
	}
	return w.String()
}

// manCommands lists the commands below cmd. Those of the first level are in groups, as in the help.
func manCommands(w *strings.Builder, cmd *cobra.Command) {
	groups := []cli.HelpGroup{{Commands: below(cmd)}}
	if !cmd.HasParent() {
		groups = cli.HelpGroups(cmd)
	}
	for _, group := range groups {
		if group.Title != "" {
			fmt.Fprintf(w, ".SS %s\n", roff(group.Title))
		}
		for _, sub := range group.Commands {
			fmt.Fprintf(w, ".TP\n.BR %s (1)\n%s\n", roff(pageName(sub)), roff(sub.Short))
		}
	}
}

func manFlags(w *strings.Builder, title string, flags *pflag.FlagSet) {
	if !flags.HasAvailableFlags() {
		return
	}
	fmt.Fprintf(w, ".SH %s\n", title)
	flags.VisitAll(func(f *pflag.Flag) {
		// Only pflag knows how the help shows a flag's value and default.
		alone := pflag.NewFlagSet("", pflag.ContinueOnError)
		alone.AddFlag(f)
		if name, usage, shown := strings.Cut(strings.TrimSpace(cli.FlagHelp(alone, 0)), "   "); shown {
			fmt.Fprintf(w, ".TP\n\\fB%s\\fR\n%s\n", roff(name), roff(strings.Join(strings.Fields(usage), " ")))
		}
	})
}

// roff escapes text, so that it is printed as it is and a command can be copied from the page.
func roff(text string) string {
	var w strings.Builder
	for i, r := range text {
		switch special, ok := roffNames[r]; {
		case ok:
			w.WriteString(special)
		case r == '.' && (i == 0 || text[i-1] == '\n'):
			w.WriteString(`\&.`)
		case r > '~':
			fmt.Fprintf(&w, `\[u%04X]`, r)
		default:
			w.WriteRune(r)
		}
	}
	return w.String()
}

var roffNames = map[rune]string{'\\': `\e`, '-': `\-`, '\'': `\(aq`, '`': `\(ga`, '"': `\(dq`, '~': `\(ti`, '^': `\(ha`}
