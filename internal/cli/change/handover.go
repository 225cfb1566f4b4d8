package change

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/mirror"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/change"
	"github.com/tidemark-io/tidemark/internal/ops/change/handover"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

// handoverOptions are the flags of the kinds that hand topics over between two clusters.
type handoverOptions struct {
	handover staged.Handover
	cutover  string
}

const movedUsage = "leave the offsets of these `GROUPS` alone, because they have already moved or are staying"

func (o *handoverOptions) bindHandover(f *pflag.FlagSet) {
	f.StringVar(&o.handover.Mirror, "mirror", "", "context `NAME` of the mirrors' source cluster")
	f.BoolVar(&o.handover.Fence, "fence", false, "block producers with DENY Write ACLs: from the stop step on for partitions, and in the source cluster from the drain step on for a cutover")
	f.StringSliceVar(&o.handover.Moved, "moved", nil, movedUsage)
	f.StringVar(&o.cutover, "cutover", "", "`DIR` of the cutover (default: those in the working directory that moved the topics)")
}

// chooseHandover gives the plan its handover. That of the way back is what the cut-over has left.
func (o *planOptions) chooseHandover(direction staged.Direction) error {
	if direction == staged.FromSource {
		o.Handover = &o.handover
		return nil
	}
	dirs, err := o.cutoverDirs()
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		way, err := change.WayBack(dir)
		if err != nil {
			return app.Refused("%w", err).Fix("pass the directory of the cutover with --cutover")
		}
		if o.Handover == nil {
			o.Handover = way
		} else if err := o.Handover.Join(way); err != nil {
			return app.Refused("the cutovers in %s cannot be rolled back together: %w", strings.Join(dirs, " and "), err)
		}
	}
	way := o.Handover
	for name := range strings.SplitSeq(o.Topic, ",") {
		if !slices.Contains(way.Names(), name) || cmp.Or(o.handover.Mirror, way.Mirror) != way.Mirror {
			return app.Refused("the cutover in %s has moved %s from %s", strings.Join(dirs, " and "), strings.Join(way.Names(), ", "), way.Mirror)
		}
	}
	way.Moved = o.handover.Moved
	return nil
}

// cutoverDirs returns the directories of the cut-overs that have moved the topics of a rollback.
func (o *planOptions) cutoverDirs() (dirs []string, err error) {
	if dir := cmp.Or(o.cutover, defaultDir("cutover", o.Topic)); o.cutover != "" || hasMoved(dir) != nil {
		return []string{dir}, nil
	}
	movedBy := map[string][]string{}
	for _, dir := range usualDirs("cutover") {
		for _, name := range hasMoved(dir) {
			movedBy[name] = append(movedBy[name], dir)
		}
	}
	for name := range strings.SplitSeq(o.Topic, ",") {
		switch found := movedBy[name]; len(found) {
		case 0:
			dirs = append(dirs, defaultDir("cutover", name)) // opening it tells what is wrong
		case 1:
			dirs = append(dirs, found[0])
		default:
			return nil, app.Refused("%s have each moved %s", strings.Join(found, " and "), name).
				Fix("move the directories of earlier cutovers away, or name the last one with --cutover")
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(dirs))), nil
}

// hasMoved returns the topics of the cut-over in a directory, or nil if there is none that has done its switch.
func hasMoved(dir string) []string {
	way, err := change.WayBack(dir)
	if err != nil {
		return nil
	}
	return way.Names()
}

// toolsOfPair connects to this cluster and to the source of a plan. The caller must call the returned function.
func toolsOfPair(ctx context.Context, a *app.App, p *staged.Plan) (change.Tools, func(), error) {
	pair, err := mirror.Connect(ctx, a, p.Handover.Mirror)
	if err != nil {
		return change.Tools{}, nil, err
	}
	t := change.NewTools(pair.Here, a.Timeout, nil)
	t.Source = pair.Source
	t.ClientFiles = pair.Files
	t.ClusterFlags = a.ClusterFlags()
	return t, pair.Close, nil
}

// examineHandover finds out which topics are handed over, and whether they can be.
func (o *planOptions) examineHandover(ctx context.Context, a *app.App, t change.Tools) error {
	source, err := a.Beside(o.Handover.Mirror)
	if err != nil {
		return err
	}
	if login := source.File.Password(); login != nil {
		o.Handover.Login = access.Principal(login.Username())
	}
	if login := a.File.Password(); login != nil {
		o.Handover.LoginHere = access.Principal(login.Username())
	}
	notes, gaps, err := handover.Plan(ctx, &o.Plan, t.Tools)
	return vetted(a, notes, gaps, err)
}
