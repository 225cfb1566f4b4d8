package quarantine

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/quarantine"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

type changeOptions struct {
	selection
	apply       bool
	rate        float64
	maxRedrives int
	redrive     bool
	toNewTopic  bool
	readers     []quarantine.Reader // no flag: what change has found
}

func redriveCommand(a *app.App) *cobra.Command {
	o := changeOptions{redrive: true}
	cmd := &cobra.Command{
		Use: "redrive TOPIC [PARTITION:OFFSET...]", Short: "Send quarantined records back to the topics they came from",
		Long: "Appends a copy of each record to the partition it came from, with its key, value and own headers, and a count of how often\n" +
			"it went back. Consumers tell it from a new event by its event id, which stays. Records that are handled already\n" +
			"are left out, so the command can be run again after an interruption. What a dead letter lacks of its record is taken\n" +
			"from the original.\n\nWithout --yes it prints what it would do, and which other groups get the records too.",
		Example: "  tidemark quarantine redrive orders.quarantine 0:17 --yes\n  tidemark quarantine redrive orders.quarantine --all --reason 503 --rate 20 --yes",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: a.CompleteTopics,
		RunE: func(cmd *cobra.Command, args []string) error { return change(cmd.Context(), a, args[0], args[1:], o) },
	}
	o.bind(cmd, "every record that waits, in order")
	app.BindYes(cmd, &o.apply, "do it; without this the command only says what it would do")
	cmd.Flags().Float64Var(&o.rate, "rate", 100, "records a second")
	cmd.Flags().IntVar(&o.maxRedrives, "max-redrives", 3, "refuse a record that went back this often already: it goes round in a loop")
	cmd.Flags().BoolVar(&o.toNewTopic, "to-new-topic", false, "also send records whose topic was deleted and created again since")
	return cmd
}

func dropCommand(a *app.App) *cobra.Command {
	o := changeOptions{rate: 1000}
	cmd := &cobra.Command{
		Use: "drop TOPIC [PARTITION:OFFSET...]", Short: "Give quarantined records up: mark them as handled",
		Example: "  tidemark quarantine drop orders.quarantine 0:17 --yes",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: a.CompleteTopics,
		RunE: func(cmd *cobra.Command, args []string) error { return change(cmd.Context(), a, args[0], args[1:], o) },
	}
	o.bind(cmd, "every record that waits")
	app.BindYes(cmd, &o.apply, "do it; without this the command only says what it would do")
	return cmd
}

func change(ctx context.Context, a *app.App, topic string, at []string, o changeOptions) error {
	if len(at) == 0 && !o.all {
		return app.Usage("name records as PARTITION:OFFSET, or take --all").Fix("see \"tidemark quarantine list %s\"", topic)
	}
	if len(at) > 0 && o.all {
		return app.Usage("take records or --all, not both")
	}
	if o.rate <= 0 {
		return app.Usage("--rate is %v; it must be more than 0", o.rate)
	}
	masks, err := a.Masks(nil)
	if err != nil {
		return err
	}
	reader, err := a.Reader(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()
	c, err := load(ctx, a, reader, topic)
	if err != nil {
		return err
	}
	records, err := o.choose(c, at)
	if err != nil {
		return err
	}
	if o.apply && len(c.Unmarked) > 0 { // a record that was dropped could be sent
		return app.Undecided(c.Unmarked)
	}
	verdict := verdictOfNamed(c)
	if o.all {
		verdict = o.verdict(a, c)
	}
	todo := quarantine.Change{Redrive: o.redrive, MaxRedrives: o.maxRedrives, Rate: o.rate, Timeout: a.Timeout}
	todo.ToNewTopic = o.toNewTopic
	if o.redrive {
		c.ReadOriginals(ctx, reader, a.Timeout, records)
		c.ReadTopicIDs(ctx, reader)
	}
	steps := c.Plan(records, todo)
	o.readers = noteReaders(a, quarantine.OtherReaders(ctx, reader, steps))
	if o.apply {
		cl, err := a.Client(ctx, quarantine.ClientOptions()...)
		if err != nil {
			return err
		}
		defer cl.Close()
		progress := a.Progress("records done", int64(len(steps)))
		todo.Progress = func(done int) { progress.Done(int64(done)) }
		done, err := c.Apply(ctx, cl, steps, todo)
		progress.End()
		if err != nil {
			rest := cover.Of(c, cluster.GapOf("what became of the other records", err))
			if done > 0 || a.JSON() { // an empty table would say that no record matches
				_ = report(a, topic, maskedSteps(masks, records, steps[:done]), o, cover.All(verdict, faultless(rest)))
			}
			return explain(err)
		}
	}
	return cmp.Or(report(a, topic, maskedSteps(masks, records, steps), o, verdict), end(verdict))
}

// noteReaders tells who else gets the redriven records, and returns them.
func noteReaders(a *app.App, reading cover.Reading[[]quarantine.Reader]) []quarantine.Reader {
	for _, note := range quarantine.ReaderNotes(reading) {
		a.Note("%s", note)
	}
	readers, _ := reading.Seen()
	return readers
}

// choose returns the records that the command line names. --all leaves out those that are
// handled already.
func (o *changeOptions) choose(c *quarantine.Contents, at []string) ([]*kgo.Record, error) {
	from := c.Records
	if !o.all {
		var err error
		if from, err = pick(c, at); err != nil {
			return nil, err
		}
	}
	var out []*kgo.Record
	for _, r := range from {
		if e := c.Entry(r); o.matches(e) && !(o.all && e.Handled) {
			out = append(out, r)
		}
	}
	return out, nil
}

func report(a *app.App, topic string, steps []quarantine.Step, o changeOptions, v cover.Verdict) error {
	refused := 0
	for i := range steps {
		if steps[i].Refused() {
			refused++
		}
	}
	if a.JSON() {
		judged := app.JudgedBy(v)
		if err := a.Emit(map[string]any{
			"topic": topic, "applied": o.apply, "records": steps, "refused": refused, "gaps": judged.Gaps, "other_readers": o.readers,
		}); err != nil {
			return err
		}
	} else {
		t := app.NewTable("RECORD", "ACTION", "TO", "KEY", "REASON")
		for _, s := range steps {
			reason := s.Error
			if s.Origin != nil {
				reason = s.Origin.Reason
			}
			t.Row(fmt.Sprintf("%d:%d", s.Partition, s.Offset), s.Action, s.To, printable(s.Key), clip(reason, 80))
		}
		if len(steps) == 0 {
			a.Note("no record matches; see \"tidemark quarantine list %s\"", topic)
			return nil
		}
		a.Print(t)
		if !o.apply && len(steps) > refused {
			a.Note("nothing was changed; run it again with --yes")
		}
	}
	if refused > 0 {
		return app.Refused("%s refused", words.Of(int64(refused), "record"))
	}
	return nil
}
