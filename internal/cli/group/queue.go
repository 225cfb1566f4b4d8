package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/preview"
	"github.com/tidemark-io/tidemark/internal/ops/admin"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/groups"
	"github.com/tidemark-io/tidemark/internal/text/moment"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

const deliveredAgain = "Records beyond the new start are delivered again, even if they are finished, and the list of those that were given up is dropped"

func queueDescribeCommand(a *app.App) *cobra.Command {
	return &cobra.Command{
		Use: "describe NAME", Short: "Show the workers of a share group, what they hold, and what was given up", Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				q, err := groups.LoadQueue(ctx, r, args[0])
				if _, answered := errors.AsType[*kerr.Error](err); answered && !groups.StartsNew(err) {
					return app.Undecided(cover.Gaps{cluster.GapOf("the share group", err)})
				}
				if err != nil {
					return app.From(err)
				}
				if err := showQueue(a, &q); err != nil {
					return err
				}
				return a.EndListing(q.Gaps)
			})
		},
	}
}

// idleQueue reads a share group that is to be changed, and refuses one with workers.
func idleQueue(ctx context.Context, r *cluster.Reader, name string, mayBeNew bool) (groups.Queue, error) {
	q, err := groups.LoadQueue(ctx, r, name)
	switch {
	case err != nil && (!mayBeNew || !groups.StartsNew(err)):
		return q, app.From(err)
	case len(q.Workers) > 0:
		return q, app.Refused("share group %s is in use: %s", name, words.Of(len(q.Workers), "worker")).Fix("stop its workers first")
	}
	return q, nil
}

func queueResetCommand(a *app.App) *cobra.Command {
	var o resetOptions
	cmd := &cobra.Command{
		Use:   "reset NAME --to WHERE (--topic TOPIC[:PARTITIONS] | --all-topics)",
		Short: "Move the start of a share group without workers; shows the plan unless --yes is given",
		Long:  "All records from the new start on are delivered, also those that were finished.",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			to, err := groups.ParseTarget(o.to, time.Now())
			if err != nil {
				return app.Usage("--to is %q: %v", o.to, err)
			}
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				return resetQueue(ctx, a, r, args[0], to, o)
			})
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.topics, "topic", nil, "`TOPIC[:PARTITION,...]` to move in; may be repeated")
	f.BoolVar(&o.allTopics, "all-topics", false, "move in all topics that the group reads")
	f.StringVar(&o.to, "to", "", "`WHERE`: start, end, an offset, +N or -N from the group's start, or a time: "+moment.Forms)
	bindExecute(cmd, &o.execute)
	_ = cmd.MarkFlagRequired("to")
	cmd.MarkFlagsMutuallyExclusive("topic", "all-topics")
	cmd.MarkFlagsOneRequired("topic", "all-topics")
	return cmd
}

func resetQueue(ctx context.Context, a *app.App, r *cluster.Reader, name string, to groups.Target, o resetOptions) error {
	q, err := idleQueue(ctx, r, name, true)
	if err != nil {
		return err
	}
	moves, err := q.Plan(ctx, r, o.topics, to)
	if err == nil && o.execute {
		err = q.Reset(ctx, r, moves)
	}
	if err != nil {
		return refused(err)
	}
	if err := showMoves(a, name, to.String(), moves, o.execute); err != nil || o.execute || a.JSON() {
		return err
	}
	a.Note("nothing was changed: add --yes to move to %s. %s", to, deliveredAgain)
	return nil
}

func queueDeleteCommand(a *app.App) *cobra.Command {
	var topics []string
	var yes bool
	cmd := &cobra.Command{
		Use: "delete NAME", Short: "Delete a share group without workers, or its offsets in some topics", Args: cobra.ExactArgs(1),
		Long: "A worker that comes back under this name starts where share.auto.offset.reset says.",
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				if err := confirmQueueDeletion(cmd.Context(), a, args[0], topics); err != nil {
					return err
				}
			}
			return a.WithReader(cmd.Context(), func(ctx context.Context, r *cluster.Reader) error {
				return deleteQueue(ctx, a, r, args[0], topics)
			})
		},
	}
	cmd.Flags().StringArrayVar(&topics, "topic", nil, "delete only the offsets in this `TOPIC`; may be repeated")
	app.BindYes(cmd, &yes, "do not ask")
	return cmd
}

func confirmQueueDeletion(ctx context.Context, a *app.App, name string, topics []string) error {
	var deletion queueDeletion
	return preview.Confirm(a, false, func() (preview.Question, error) {
		var q groups.Queue
		err := a.WithReader(ctx, func(ctx context.Context, r *cluster.Reader) (err error) {
			q, err = idleQueue(ctx, r, name, false)
			return err
		})
		q.Partitions = slices.DeleteFunc(q.Partitions, func(p groups.QueuePartition) bool {
			return topics != nil && !slices.Contains(topics, p.Topic)
		})
		return deletion.question(a, &q), err
	})
}

// queueDeletion remembers between two looks at a share group whether its unfinished records become more. Once the
// question has said so, more of them are no reason to ask again, or it would never end.
type queueDeletion struct {
	looked, growing bool
	unfinished      int64
}

func (d *queueDeletion) question(a *app.App, q *groups.Queue) preview.Question {
	asked := preview.Question{
		Text:   "By default, a worker that comes back skips all that is unfinished.",
		What:   "deleting the offsets of " + q.Group,
		Stakes: admin.Stakes{"gaps": min(1, int64(len(q.Gaps)))},
	}
	asked.Show = func() error {
		if len(q.Gaps) > 0 {
			a.Note("not seen, and so not shown: %s", q.Gaps)
		}
		return showQueue(&app.App{Out: a.Err}, q) // beside the question, wherever the result goes
	}
	var unfinished int64
	for _, p := range q.Partitions {
		if p.Start != nil {
			asked.Stakes[fmt.Sprintf("the start %d in %s/%d", *p.Start, p.Topic, p.Partition)] = 1
		}
		if p.Unfinished != nil {
			unfinished += *p.Unfinished
		}
	}
	d.growing = d.growing || d.looked && unfinished > d.unfinished
	d.looked = true
	d.unfinished = unfinished
	if d.growing {
		asked.Text += " That includes the records that keep arriving."
		asked.Stakes["records that keep arriving"] = 1
	}
	return asked
}

func deleteQueue(ctx context.Context, a *app.App, r *cluster.Reader, name string, topics []string) error {
	q, err := idleQueue(ctx, r, name, false) // the same request would delete a consumer group
	if err != nil {
		return err
	}
	deleted := []string{name}
	if topics == nil {
		err = admin.DeleteGroup(ctx, r, name)
	} else {
		deleted, err = nil, q.Forget(ctx, r, topics)
		for _, topic := range topics {
			deleted = append(deleted, "the offsets of "+name+" in "+topic)
		}
	}
	if err != nil {
		return refused(err)
	}
	return a.Deleted(deleted)
}
