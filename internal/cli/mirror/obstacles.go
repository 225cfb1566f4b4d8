package mirror

import (
	"fmt"
	"strings"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/obstacle"
)

// ShowObstacles prints a table with one numbered row for each kind of obstacle, then the fix for each row, then the
// notes. Commands are never cut off, and each is alone on its line so that it can be copied. Without verbose, only the
// first few names and details of a row are shown.
func ShowObstacles(a *app.App, all []obstacle.Obstacle, verbose bool) {
	all = obstacle.Merge(all)
	rows := obstacle.At(all, obstacle.Mirror, obstacle.Cutover, obstacle.Confirm)
	if len(rows) > 0 {
		table := app.NewTable(">#", "OBSTACLE", "AFFECTS", "PROBLEM", "ACTION")
		for i, o := range rows {
			table.Row(i+1, o.Kind, o.Affects(), o.Problem, actions[o.Level])
		}
		a.Print(table)
	}
	for i, o := range rows {
		a.Printf("\n")
		showFix(a, fmt.Sprintf("%d. %s", i+1, o.Kind), o, verbose)
	}
	for i, o := range obstacle.At(all, obstacle.Note) {
		if i > 0 || len(rows) > 0 {
			a.Printf("\n")
		}
		showFix(a, "Note: "+o.Problem, o, verbose)
	}
}

var actions = map[obstacle.Level]string{
	obstacle.Mirror:  "fix first",
	obstacle.Cutover: "fix",
	obstacle.Confirm: "check yourself",
}

// maxDetails bounds the details of one obstacle, unless the output is verbose.
const maxDetails = 3

func showFix(a *app.App, heading string, o obstacle.Obstacle, verbose bool) {
	names, details := strings.Join(o.Names, ", "), o.Details
	if !verbose {
		names, details = obstacle.Some(o.Names, ", "), details[:min(len(details), maxDetails)]
	}
	if names != "" {
		heading += ": " + names
	}
	a.Printf("%s\n", heading)
	for _, line := range details {
		a.Printf("   %s\n", line)
	}
	if more := len(o.Details) - len(details); more > 0 {
		a.Printf("   and %d more\n", more)
	}
	if o.Advice != "" {
		a.Printf("   %s\n", o.Advice)
	}
	for _, command := range o.Commands {
		a.Printf("     %s\n", command)
	}
}
