package apply

import (
	"context"
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/desired"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// run is one application of a file.
type run struct {
	*app.App
	flags     preview.Flags
	options   desired.Options
	file      desired.File
	passwords map[string]string

	cluster desired.Cluster
	// prepared is the newest comparison, or nil.
	prepared *desired.Prepared
	// done has a sentence for each step that was applied.
	done []string
}

func (r *run) apply(ctx context.Context) (err error) {
	if r.JSON() { // it shows nothing that could be confirmed
		r.Interactive = false
	}
	if login := r.File.Password(); login != nil {
		r.options.Self = "User:" + login.Username()
	}
	if r.cluster, err = connect(ctx, r.App); err != nil {
		return err
	}
	defer r.cluster.Reader.Close()
	_, err = preview.Change{
		Flags: r.flags, What: "applying " + r.file.Name,
		Show: func() error { r.show(); return nil },
		// A large file takes longer than one plan may, so each of its steps has a limit of its own.
		Plan: func(context.Context, *cluster.Reader) (*admin.Plan, error) { return r.plan(ctx) },
	}.Run(ctx, r.App, r.cluster.Reader)
	if r.prepared == nil {
		return err
	}
	return r.end(err)
}

// plan compares the file with the cluster, and returns one plan for all steps.
func (r *run) plan(ctx context.Context) (*admin.Plan, error) {
	reading, err := r.cluster.ReadState(ctx, r.file, r.passwords, r.options)
	if err != nil {
		return nil, err
	}
	state, gaps := cover.Seen(reading)
	if len(gaps) > 0 { // what was not seen would look as if it were missing
		r.prepared = &desired.Prepared{Difference: &desired.Difference{Gaps: gaps}}
		return nil, app.Undecided(gaps)
	}
	difference := desired.Diff(r.file, state, r.options)
	if r.prepared, err = r.cluster.Prepare(ctx, r.file, difference, state.Rules, r.passwords); err != nil {
		return nil, err
	}
	if len(difference.Refusals) > 0 {
		r.show()
		return nil, r.refusal()
	}
	plan := &admin.Plan{
		Title: "Make " + words.Of(len(difference.Lines), "change"), Timeout: admin.NoTimeout,
		Basis: fmt.Sprintf("%q %q", difference.Lines, r.prepared.Warnings),
	}
	if len(r.prepared.Steps) == 0 {
		plan.Needless = "The cluster is as the file says."
	}
	return plan.OnApply(r.applySteps), nil
}

func (r *run) applySteps(ctx context.Context) error {
	for _, step := range r.prepared.Steps {
		if step.Needless != "" {
			continue
		}
		if err := preview.Apply(ctx, r.App, step); err != nil {
			r.Note("only a part may be done; running the command again does the rest")
			return err
		}
		r.done = append(r.done, step.Done)
		if !r.JSON() {
			r.Printf("%s\n", step.Done)
		}
	}
	r.cluster.Settle(ctx, r.file, r.options)
	return nil
}

// maxShown keeps each part of the output readable. JSON has all.
const maxShown = 200

func (r *run) refusal() error {
	refusals := r.prepared.Refusals
	e := app.Refused("%s is refused, and nothing was changed:", r.file.Name)
	var fixes []string
	for _, refusal := range refusals[:min(len(refusals), maxShown)] {
		e.Message += app.Sprintf("\n%s", refusal.Why)
		fixes = append(fixes, refusal.Fix)
	}
	fixes = slices.Compact(fixes)
	e.Hint, e.MoreHints = fixes[0], fixes[1:]
	return e
}

var signs = map[desired.Action]string{desired.Add: "+", desired.Change: "~", desired.Remove: "-", desired.Renew: "?"}

// show prints the difference. It leaves out no line that changes or removes something.
func (r *run) show() {
	if r.JSON() {
		return
	}
	added := 0
	for _, l := range r.prepared.Lines {
		if l.Action == desired.Add {
			added++
		}
		switch {
		case l.Action == desired.Add && added > maxShown:
		case l.Detail == "":
			r.Printf("%s %s %s\n", signs[l.Action], l.Kind, l.Name)
		default:
			r.Printf("%s %s %s: %s\n", signs[l.Action], l.Kind, l.Name, l.Detail)
		}
	}
	if added > maxShown {
		r.Printf("+ and %s more; --format json has all\n", words.Count(added-maxShown))
	}
	for _, warning := range r.prepared.Warnings {
		r.Printf("! %s\n", warning)
	}
	for _, note := range r.prepared.Notes[:min(len(r.prepared.Notes), maxShown)] {
		r.Note("note: %s", note)
	}
}

// result is the JSON of a run. Its verdict is about the cluster as it was found.
type result struct {
	app.Judged
	Differences []desired.Line    `json:"differences"`
	Refusals    []desired.Refusal `json:"refusals"`
	Warnings    []string          `json:"warnings"`
	Notes       []string          `json:"notes"`
	Done        []string          `json:"done"`
}

// end prints the result. failure is the error of the run.
func (r *run) end(failure error) error {
	p := r.prepared
	verdict := cover.Judge(cover.Of(p.Difference, p.Gaps...), (*desired.Difference).Drifts)
	out := result{
		Judged: app.JudgedBy(verdict), Differences: append([]desired.Line{}, p.Lines...), Refusals: append([]desired.Refusal{}, p.Refusals...),
		Warnings: append([]string{}, p.Warnings...), Notes: append([]string{}, p.Notes...), Done: append([]string{}, r.done...),
	}
	text := func() {
		if failure == nil && len(p.Lines) == 0 {
			r.Printf("nothing to change\n")
		}
	}
	found := r.End(app.Ending{
		Verdict: verdict, JSON: out, Text: text,
		Finding: "the cluster differs from " + r.file.Name, Fix: "change the file, or apply it without --dry-run",
	})
	switch {
	case failure != nil:
		return failure
	case r.flags.DryRun, app.Code(found) == app.ExitError:
		return found
	}
	return nil
}
