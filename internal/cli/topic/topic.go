package topic

import (
	"context"
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/configs"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/dependents"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

// Command returns the topic command.
func Command(a *app.App) *cobra.Command {
	cmd := &cobra.Command{Use: "topic", Short: "Create, look at, change, empty and delete topics"}
	cmd.AddCommand(createCommand(a), listCommand(a), describeCommand(a), alterCommand(a), deleteCommand(a), growCommand(a), emptyCommand(a))
	return cmd
}

// pairs parses KEY=VALUE arguments.
func pairs(flag string, args []string) (map[string]string, error) {
	out := map[string]string{}
	for _, s := range args {
		k, v, ok := strings.Cut(s, "=")
		if !ok || k == "" {
			return nil, app.Usage("%s %q is not KEY=VALUE", flag, s)
		}
		out[k] = v
	}
	return out, nil
}

type createOptions struct {
	partitions  int32
	replication int16
	configs     []string
	ifNotExists bool
	dryRun      bool
	preview     bool
}

func createCommand(a *app.App) *cobra.Command {
	var o createOptions
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a topic",
		Example: `  tidemark topic create orders --partitions 6
  tidemark topic create audit --config retention.ms=-1 --config min.insync.replicas=2`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error { return create(cmd, a, args[0], o) },
	}
	f := cmd.Flags()
	f.Int32VarP(&o.partitions, "partitions", "p", -1, "number of partitions; -1 takes the cluster's num.partitions")
	f.Int16VarP(&o.replication, "replication-factor", "r", -1, "number of replicas; -1 takes the cluster's default.replication.factor")
	f.StringArrayVarP(&o.configs, "config", "c", nil, "topic setting as `KEY=VALUE`; may be repeated")
	f.BoolVar(&o.ifNotExists, "if-not-exists", false, "succeed when the topic is already there")
	f.BoolVar(&o.dryRun, "validate-only", false, "ask the cluster whether it would, and create nothing")
	preview.BindDryRun(cmd, &o.preview)
	return cmd
}

// created is the result in JSON.
type created struct {
	Topic       string `json:"topic"`
	TopicID     string `json:"topic_id,omitempty"`
	Partitions  int32  `json:"partitions"`
	Replication int16  `json:"replication_factor"`
	Existed     bool   `json:"existed"`
	DryRun      bool   `json:"validate_only"`
}

func create(cmd *cobra.Command, a *app.App, name string, o createOptions) error {
	given, err := pairs("--config", o.configs)
	if err != nil {
		return err
	}
	asked := admin.NewTopic{Name: name, Partitions: o.partitions, Replicas: o.replication, Settings: given}
	if o.preview {
		return preview.Run(cmd.Context(), a, preview.Flags{DryRun: true}, "creating "+name, func(ctx context.Context, r *cluster.Reader) (*admin.Plan, error) {
			p, err := admin.PlanCreate(ctx, r, asked)
			if errors.Is(err, kerr.TopicAlreadyExists) && o.ifNotExists {
				return &admin.Plan{Title: "Create topic " + name, Needless: "It is already there."}, nil
			}
			return p, err
		})
	}
	from, err := a.Reader(cmd.Context())
	if err != nil {
		return err
	}
	defer from.Close()
	ctx, cancel := a.Request(cmd.Context())
	defer cancel()
	r, id, err := admin.Create(ctx, from, asked, o.dryRun)
	existed := errors.Is(err, kerr.TopicAlreadyExists) && o.ifNotExists
	if err != nil && !existed {
		return app.From(err)
	}
	if !existed && !o.dryRun {
		configs.NoteUnused(ctx, a, from, cluster.OfTopic(name), given)
	}
	out := created{Topic: name, Partitions: r.Partitions, Replication: r.Replicas, Existed: existed, DryRun: o.dryRun}
	if id != (types.UUID{}) {
		out.TopicID = id.String()
	}
	if a.JSON() {
		return a.Emit(out)
	}
	switch {
	case existed:
		a.Printf("topic %s is already there\n", name)
	case o.dryRun:
		a.Printf("topic %s would be created: %s, %s\n", name, words.Of(r.Partitions, "partition"), words.Of(int64(r.Replicas), "replica"))
	default:
		a.Printf("created topic %s: %s, %s\n", name, words.Of(r.Partitions, "partition"), words.Of(int64(r.Replicas), "replica"))
	}
	return nil
}

func growCommand(a *app.App) *cobra.Command {
	var partitions int32
	var dry bool
	cmd := &cobra.Command{
		Use:               "grow NAME --partitions N",
		Short:             "Add partitions to a topic, up to N in all",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteTopics,
		RunE:              func(cmd *cobra.Command, args []string) error { return grow(cmd, a, args[0], partitions, dry) },
	}
	cmd.Flags().Int32VarP(&partitions, "partitions", "p", 0, "number of partitions the topic shall have")
	_ = cmd.MarkFlagRequired("partitions")
	preview.BindDryRun(cmd, &dry)
	return cmd
}

func grow(cmd *cobra.Command, a *app.App, name string, partitions int32, dry bool) error {
	if partitions < 1 {
		return app.Usage("--partitions is %d; it must be at least 1", partitions)
	}
	if dry {
		return preview.Run(cmd.Context(), a, preview.Flags{DryRun: true}, "growing "+name, func(ctx context.Context, r *cluster.Reader) (*admin.Plan, error) {
			return admin.PlanGrow(ctx, r, name, partitions)
		})
	}
	if err := a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
		if err := admin.Grow(ctx, r, name, partitions, false); err != nil {
			return app.From(err)
		}
		return nil
	}); err != nil {
		return err
	}
	warnOfGrowth(cmd.Context(), a, name)
	if a.JSON() {
		return a.Emit(map[string]any{"topic": name, "partitions": partitions})
	}
	a.Printf("topic %s has %s\n", name, words.Of(int64(partitions), "partition"))
	a.Note("note: from now on producers may send a key to another partition than before")
	return nil
}

// warnOfGrowth names what the new partitions of a topic have broken. They are there, so nothing here is an error.
func warnOfGrowth(ctx context.Context, a *app.App, name string) {
	_ = a.WithReader(ctx, func(ctx context.Context, r *cluster.Reader) error {
		set, _ := dependents.Find(ctx, r, name).Seen() // --dry-run names what cannot be seen
		for _, text := range dependents.Broken(set.OfGrowth()) {
			a.Note("warning: %s", text)
		}
		return nil
	})
}
