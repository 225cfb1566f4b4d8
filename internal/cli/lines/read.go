package lines

import (
	"context"
	"errors"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// reading contains all groups at one time.
type reading struct {
	Groups []survey.View `json:"groups"`
	// Missing tells which brokers did not return their groups.
	Missing string `json:"missing,omitempty"`
}

// errNoGroup means that the group which was asked for has no commits and no members.
var errNoGroup = errors.New("it has no commits and no members")

// reader reads the groups that the command line selects.
type reader struct {
	a        *app.App
	surveyor *survey.Surveyor
	group    string // "" for all
	o        options
}

// read reads all groups. done is called while it works; see survey.ReadEach.
func (r *reader) read(ctx context.Context, done func(n, of int)) (reading, error) {
	names, missing, err := r.names(ctx)
	if err != nil {
		return reading{}, err
	}
	views := r.surveyor.ReadEach(ctx, names, r.o.Options(), func(n int) { done(n, len(names)) })
	if r.group != "" && views[0].Err != nil {
		return reading{}, app.Explain(views[0].Err, "", "group %s", r.group)
	}
	if r.group != "" && len(views[0].Lines) == 0 {
		e := app.Failed("group %s: %w", r.group, errNoGroup)
		return reading{}, e.Fix("see \"tidemark lines\" for all groups, or watch for it without --once")
	}
	kept := views[:0]
	for _, v := range views {
		some := len(v.Lines) > 0
		v.Lines = only(v.Lines, r.o.topics)
		if r.group != "" || len(v.Lines) > 0 || !some { // other groups have nothing to do with the topics
			kept = append(kept, v)
		}
	}
	return reading{kept, missing}, nil
}

func (r *reader) names(ctx context.Context) (names []string, missing string, err error) {
	if r.group != "" {
		return []string{r.group}, "", nil
	}
	ctx, cancel := r.a.Request(ctx)
	defer cancel()
	names, err = r.surveyor.Names(ctx)
	switch {
	case err != nil && len(names) == 0:
		return nil, "", app.Explain(err, "", "list groups")
	case err != nil:
		missing = err.Error()
	}
	return names, missing, nil
}

func only(lines []line.Line, topics []string) []line.Line {
	if len(topics) == 0 {
		return lines
	}
	var out []line.Line
	for _, l := range lines {
		for _, t := range topics {
			if l.Topic == t {
				out = append(out, l)
			}
		}
	}
	return out
}
