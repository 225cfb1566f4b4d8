package cli

import (
	"errors"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/text/moment"
)

// duration gives a flag of pflag's the grammar of package moment.
type duration struct{ pflag.Value }

func (d duration) Set(text string) error {
	parsed, err := moment.ParseDuration(text)
	if err != nil {
		return err
	}
	return d.Value.Set(parsed.String())
}

// oneGrammar makes every duration flag of cmd and its subcommands understand days.
func oneGrammar(cmd *cobra.Command) {
	adopt := func(f *pflag.Flag) {
		if _, done := f.Value.(duration); done || f.Value.Type() != "duration" {
			return
		}
		f.Value = duration{f.Value}
		switch d, _ := time.ParseDuration(f.DefValue); d {
		case 0:
			f.DefValue = "0" // which the help leaves out
		default:
			f.DefValue = moment.FormatDuration(d)
		}
	}
	cmd.Flags().VisitAll(adopt)
	cmd.PersistentFlags().VisitAll(adopt)
	for _, sub := range cmd.Commands() {
		oneGrammar(sub)
	}
}

// explainFlag says what a flag takes, where pflag would quote Go's parsers.
func explainFlag(cmd *cobra.Command, err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	kind := invalid.GetFlag().Value.Type()
	reason := invalid.Unwrap().Error()
	switch value := invalid.GetValue(); {
	case errors.Is(err, strconv.ErrRange), overflows(kind, value):
		reason = fmt.Sprintf("%q is out of range", value)
	case takes(kind) != "":
		reason = fmt.Sprintf("%q is not %s", value, takes(kind))
	}
	return app.Usage("--%s: %s", invalid.GetFlag().Name, reason).Fix("see \"%s --help\"", cmd.CommandPath())
}

// overflows reports whether an integer flag has refused a well-formed value. pflag says why only for lists.
func overflows(kind, refused string) bool {
	n, ok := new(big.Int).SetString(refused, 0)
	return ok && (strings.HasPrefix(kind, "int") || strings.HasPrefix(kind, "uint") && n.Sign() > 0)
}

// takes describes the values of one of pflag's types, or returns "" for a type whose errors are ours.
func takes(kind string) string {
	switch {
	case kind == "bool":
		return "true or false"
	case kind == "stringSlice":
		return "a comma-separated list; wrap an item that contains a quote in double quotes, and double that quote"
	case strings.HasSuffix(kind, "Slice"):
		return "a list of whole numbers, such as 0,1,2"
	case strings.HasPrefix(kind, "int"):
		return "a whole number"
	case strings.HasPrefix(kind, "uint"):
		return "a whole number from 0 up"
	case strings.HasPrefix(kind, "float"):
		return "a number"
	}
	return ""
}
