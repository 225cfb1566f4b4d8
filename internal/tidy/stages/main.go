// Command stages prints the arguments of "go test" for a stage of the gate, one line for each run:
//
//	stages unit
//	stages integration [PACKAGE...]    without what "make race" runs in these packages
package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/tidemark-io/tidemark/internal/tidy"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(args []string) error {
	stages, err := tidy.LoadStages()
	if err != nil {
		return err
	}
	var runs [][]string
	switch {
	case len(args) == 1 && args[0] == "unit":
		runs = stages.Unit()
	case len(args) > 0 && args[0] == "integration":
		runs = append(runs, stages.Integration(args[1:]))
	default:
		return fmt.Errorf("usage: stages unit | stages integration [PACKAGE...]; got %q", args)
	}
	for _, arguments := range runs {
		fmt.Println(strings.Join(arguments, " "))
	}
	return nil
}
