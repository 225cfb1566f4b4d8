package lines

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

// conclude returns the error for the exit code. Lines that need attention come first,
// then those that could not be read. The command in the hint gets the flags in given.
func conclude(all reading, given string) error {
	var attention, unknown findings
	if all.Missing != "" {
		unknown.add(all.Missing, "cluster describe")
	}
	for _, v := range all.Groups {
		if v.Error != "" {
			unknown.add(v.Group+" was not read", "group describe "+words.Shell(v.Group))
		}
		for _, l := range v.Lines {
			name := fmt.Sprintf("%s %s/%d", words.Shell(l.Group), l.Topic, l.Partition)
			switch {
			case l.Verdict.NeedsAttention():
				attention.add(name+": "+l.Summary().String(), "why "+name+given)
			case l.Verdict.Has(line.Unknown):
				unknown.add(name+": "+l.Summary().String(), "why "+name+given)
			}
		}
	}
	switch {
	case attention.count > 0:
		return attention.fix(app.Finding("%v", attention))
	case unknown.count > 0:
		return unknown.fix(app.Inconclusive("%v", unknown))
	}
	return nil
}

// findings counts problems. It shows the first one, and the command that explains it.
type findings struct {
	count       int
	first, more string
}

func (f *findings) add(text, more string) {
	if f.count++; f.count == 1 {
		f.first, f.more = text, more
	}
}

func (f findings) String() string {
	if f.count == 1 {
		return f.first
	}
	return fmt.Sprintf("%s, and %d more", f.first, f.count-1)
}

func (f findings) fix(e *app.Error) *app.Error { return e.Fix("see \"tidemark %s\"", f.more) }
