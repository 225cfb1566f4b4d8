package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/txns"
)

func listCommand(a *app.App) *cobra.Command {
	var ids bool
	var topics []string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the open transactions of each partition, and tell which of them hang",
		Long: `List the open transactions of each partition.

  OPEN     its producer will end it, or the coordinator after the timeout
  ENDING   it is decided, and the coordinator is writing the markers
  HANGING  no coordinator is going to end it (exit code 2)
  UNKNOWN  a broker could not be asked (exit code 3)`,
		Example: "  tidemark txn list\n  tidemark txn list --topic orders\n  tidemark txn list --ids",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return connected(cmd, a, func(ctx context.Context, adm *app.Admin) error {
				if ids {
					return listIDs(ctx, a, adm)
				}
				return listOpen(ctx, a, adm, topics)
			})
		},
	}
	cmd.Flags().StringSliceVar(&topics, "topic", nil, "only transactions in these topics")
	cmd.Flags().BoolVar(&ids, "ids", false, "list all transactional ids instead, also those without an open transaction")
	cmd.MarkFlagsMutuallyExclusive("topic", "ids")
	return cmd
}

func listOpen(ctx context.Context, a *app.App, adm *app.Admin, topics []string) error {
	open, missing := txns.Scan(ctx, adm.Raw, topics...)
	if len(topics) > 0 && errors.Is(missing, kerr.UnknownTopicOrPartition) {
		return app.From(missing)
	}
	table := app.NewTable("PARTITION", ">FROM OFFSET", "TRANSACTIONAL ID", ">PRODUCER", ">EPOCH", ">AGE", "VERDICT")
	for _, o := range open {
		table.Row(fmt.Sprintf("%s/%d", o.Topic, o.Partition), o.FirstOffset, cmp.Or(o.ID, "-"), o.ProducerID, o.ProducerEpoch, age(o.SinceMs), o.Verdict)
	}
	err := show(a, open, table, "no open transactions", missing)
	i := slices.IndexFunc(open, func(o txns.Open) bool { return o.Verdict == txns.Hanging })
	if i < 0 {
		return err
	}
	if err != nil {
		a.Report(err)
	}
	o := open[i]
	return app.Finding("a transaction hangs in %s/%d, and consumers with read_committed cannot pass offset %d", o.Topic, o.Partition, o.FirstOffset).
		Fix("see \"tidemark txn abort --partition %s/%d --offset %d\"", o.Topic, o.Partition, o.FirstOffset)
}

type listed struct {
	ID          string `json:"transactional_id"`
	State       string `json:"state"`
	ProducerID  int64  `json:"producer_id"`
	Coordinator int32  `json:"coordinator"`
}

func listIDs(ctx context.Context, a *app.App, adm *app.Admin) error {
	all, missing := adm.ListTransactions(ctx, nil, nil)
	out := []listed{}
	table := app.NewTable("TRANSACTIONAL ID", "STATE", ">PRODUCER", ">COORDINATOR")
	for _, l := range all.Sorted() {
		out = append(out, listed{l.TxnID, l.State, l.ProducerID, l.Coordinator})
		table.Row(l.TxnID, l.State, l.ProducerID, l.Coordinator)
	}
	return show(a, out, table, "no transactional ids", missing)
}

// show prints a list. missing is the reason why it is not complete, or nil.
func show(a *app.App, rows any, table *app.Table, none string, missing error) error {
	switch {
	case a.JSON():
		if err := a.Emit(rows); err != nil {
			return err
		}
	case table.Len() > 0:
		a.Print(table)
	case missing == nil:
		a.Note("%s", none)
	}
	if missing != nil {
		return app.Inconclusive("the list is not complete: %w", missing)
	}
	return nil
}
