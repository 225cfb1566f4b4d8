package cli

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

// usageErrors are the beginnings of cobra's errors for a wrong command line.
var usageErrors = []string{
	"unknown command", "unknown flag", "unknown shorthand", "accepts ", "requires ", "required flag", "invalid argument", "flag needs",
}

// longFlag finds the names of the flags in a usage text.
var longFlag = regexp.MustCompile(`(?m)^ +(?:-\w, +)?--([\w-]+)`)

// explainUsage adds a hint to cobra's errors about the command line.
func explainUsage(cmd *cobra.Command, err error) error {
	var known *app.Error
	if errors.As(err, &known) {
		return err
	}
	text := err.Error()
	for _, prefix := range usageErrors {
		if !strings.HasPrefix(text, prefix) {
			continue
		}
		text, _, _ = strings.Cut(text, "\n")
		switch {
		case prefix == "unknown flag":
			text += didYouMean("--", flagsLike(cmd, strings.TrimPrefix(text, "unknown flag: --")))
		case prefix == "unknown command" && !cmd.HasSubCommands():
			text = fmt.Sprintf("%s takes no arguments, but there is %q", cmd.CommandPath(), cmd.Flags().Arg(0))
		case prefix == "unknown command":
			return unknownCommand(cmd, cmd.Flags().Arg(0), text)
		case prefix == "accepts " || prefix == "requires ":
			return app.Usage("%s", text).Fix("write %s; see \"%s --help\"", cmd.UseLine(), cmd.CommandPath())
		}
		return app.Usage("%s", text).Fix("see \"%s --help\"", cmd.CommandPath())
	}
	return err
}

// unknownCommand returns an error that suggests similar commands.
func unknownCommand(cmd *cobra.Command, name, text string) error {
	if quoted := strings.Split(text, `"`); name == "" && len(quoted) > 1 { // the root command fails before it parses its arguments
		name = quoted[1]
	}
	cmd.SuggestionsMinimumDistance = app.SuggestionDistance
	return app.Usage("unknown command %q for %q%s", name, cmd.CommandPath(), didYouMean("", cmd.SuggestionsFor(name))).Fix("see \"%s --help\"", cmd.CommandPath())
}

func didYouMean(prefix string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	return "; did you mean " + prefix + strings.Join(names, " or "+prefix) + "?"
}

// flagsLike returns similar flags.
func flagsLike(cmd *cobra.Command, name string) []string {
	name, _, _ = strings.Cut(name, "=")
	var flags []string
	for _, m := range longFlag.FindAllStringSubmatch(cmd.Flags().FlagUsages()+cmd.InheritedFlags().FlagUsages(), -1) {
		if !slices.Contains(flags, m[1]) {
			flags = append(flags, m[1])
		}
	}
	return app.Similar(name, flags)
}

// refuseUnknown makes an unknown subcommand an error. By default cobra prints the help
// and returns success, so a script with a typo would go on.
func refuseUnknown(root *cobra.Command, refused *error) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		asked, _ := cmd.Flags().GetBool("help")
		if name := cmd.Flags().Arg(0); name != "" && !asked && cmd.HasSubCommands() && !cmd.Runnable() {
			*refused = unknownCommand(cmd, name, "")
			return
		}
		help(cmd, args)
	})
}
