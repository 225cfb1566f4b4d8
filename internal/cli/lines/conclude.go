package lines

import (
	"errors"
	"fmt"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// conclude prints a reading and returns the error for its exit code. That names the first line
// that needs attention or is unknown, and the command that explains it, with the flags in given.
func conclude(a *app.App, all reading, end app.Ending, given string) error {
	end.Verdict = all.verdict
	more, unknown := 0, ""
	for _, v := range all.Groups {
		if name := words.Shell(v.Group); v.Obstacle != "" && end.Finding == "" {
			end.Finding, end.Fix = name+" does not run", `see "tidemark why `+name+given+`"`
		}
		for _, l := range v.Lines {
			name := fmt.Sprintf("%s %s/%d", words.Shell(l.Group), l.Topic, l.Partition)
			why := `see "tidemark why ` + name + given + `"`
			switch {
			case l.Verdict.NeedsAttention() && end.Finding == "":
				end.Finding, end.Fix = name+": "+l.Summary().String(), why
			case l.Verdict.NeedsAttention():
				more++
			case l.Verdict.Has(line.Unknown) && unknown == "":
				unknown = why
			}
		}
	}
	if more > 0 {
		end.Finding += fmt.Sprintf(", and %d more", more)
	}
	err := a.End(end)
	if e, ok := errors.AsType[*app.Error](err); ok && e.Code == app.ExitInconclusive && e.Hint == "" {
		return e.Fix("%s", unknown)
	}
	return err
}
