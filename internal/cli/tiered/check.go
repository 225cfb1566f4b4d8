package tiered

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/tiered"
	"github.com/tidemark-io/tidemark/internal/text/words"
)

func checkCommand(a *app.App) *cobra.Command {
	var full bool
	cmd := &cobra.Command{
		Use:   "check URL [TOPIC]",
		Short: "Test a bucket, or check a topic's objects for damage",
		Long: "Checks a bucket, or the objects of one topic. Without TOPIC it writes, reads, lists, copies and deletes a few small\n" +
			"objects, and leaves nothing behind. With TOPIC it only reads: it compares the newest manifests (the lists of a\n" +
			"partition's objects) with the size and the index of each slice (an object with records). It needs no cluster. If the\n" +
			"topic's cluster answers, the manifests must also have everything its leaders have uploaded.\n\n" +
			"The exit code is 2 if a step fails or an object is missing or damaged, and 3 if a part could not be read.",
		Example: "  tidemark tiered check 's3://logs/kafka?region=eu-west-1'\n" +
			"  tidemark tiered check file:///mnt/share/tidemark clicks --full",
		Args: cobra.RangeArgs(1, 2),
	}
	cmd.Flags().BoolVar(&full, "full", false, "also download every slice of TOPIC, and verify its checksums")
	return withBucket(cmd, func(ctx context.Context, b *tiered.Bucket, args []string) error {
		switch {
		case len(args) > 0:
			return checkTopic(ctx, a, b, args[0], full)
		case full:
			return app.Usage("--full needs a TOPIC")
		}
		return checkStore(ctx, a, b)
	})
}

func checkStore(ctx context.Context, a *app.App, b *tiered.Bucket) error {
	probed := b.Probe(ctx)
	if probed.Left != "" {
		a.Note("note: small objects may remain in %s", probed.Left)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	failure, failed := probed.Failure()
	verdict := tiered.JudgeProbe(probed)
	return a.End(app.Ending{
		Verdict: verdict,
		JSON: struct {
			app.Judged
			tiered.Probed
		}{app.JudgedBy(verdict), probed},
		Text: func() {
			for _, s := range probed.Steps {
				if s.Error == "" {
					a.Printf("ok: %s\n", s.Name)
				}
			}
			if probed.Versioned {
				a.Printf("The bucket is versioned, so it keeps and bills deleted objects, including every pack of replication.path=bucket.\n" +
					"Make sure that a lifecycle rule expires noncurrent versions.\n")
			}
			if !failed {
				showNotProved(a, probed.NotProved)
			}
		},
		Finding: "step \"" + failure.Name + "\" failed: " + failure.Error,
		Fix:     cmp.Or(tiered.FixOfStore(failure.Cause), "see \"Keys and permissions\" in docs/reference/tiered.md"),
	})
}

func checkTopic(ctx context.Context, a *app.App, b *tiered.Bucket, topic string, full bool) error {
	leaders := askLeaders(ctx, a, topic)
	prefix, err := b.Find(ctx, topic)
	if errors.Is(err, tiered.ErrNoPrefix) && leaders.NeedBucket() {
		return explain(err).Fix("check the URL: its leaders have uploaded records to %s, so this is another bucket, or it has lost them", leaders.Prefix)
	}
	if err != nil {
		return explain(err)
	}
	show, end := progress(a, "slices checked")
	reading, err := b.Check(patiently(ctx, a), prefix, tiered.CheckOptions{Full: full, Leaders: leaders, Progress: show})
	end()
	if err != nil {
		return explain(err)
	}
	checked, _ := coverage.Seen(reading)
	verdict := tiered.JudgeCheck(reading)
	return a.End(app.Ending{
		Verdict: verdict,
		JSON: struct {
			app.Judged
			tiered.Checked
		}{app.JudgedBy(verdict), checked},
		Text:    func() { showChecked(a, checked, verdict.Outcome()) },
		Finding: prefix.String() + " is damaged in " + words.Of(len(checked.Damage), "place"),
		Fix: "\"tidemark tiered repair\" rebuilds manifests and meta objects, but not records; see \"A damaged bucket\" " +
			"in docs/reference/tiered.md",
	})
}

// askLeaders returns no leaders if the cluster does not answer, or lacks the topic. The check then says what it has not proved.
func askLeaders(ctx context.Context, a *app.App, topic string) (leaders tiered.Leaders) {
	_ = a.WithReader(ctx, func(ctx context.Context, r *cluster.Reader) (err error) {
		leaders, err = tiered.ReadLeaders(ctx, r, strings.TrimSuffix(topic, "/"))
		return err
	})
	return leaders
}

// summaries count the sound slices. Only a check that has passed says "no fault".
var summaries = map[coverage.Outcome]string{
	coverage.Pass:      "no damage in %s",
	coverage.Fail:      "damaged; the check passed for %s",
	coverage.Undecided: "not fully checked; the check passed for %s",
}

func showChecked(a *app.App, c tiered.Checked, outcome coverage.Outcome) {
	showRanges(a, c.Ranges)
	summary := fmt.Sprintf(summaries[outcome], words.Of(c.Sound, "slice"))
	a.Printf("%s in %s: %s\n", cmp.Or(c.Prefix.Topic, "a topic without a name"), c.Prefix, summary)
	if c.Expired > 0 {
		a.Printf("retention deleted %s during the check\n", words.Of(c.Expired, "slice"))
	}
	showMore(a, showSome(c.Restorable, func(e tiered.Expired) {
		a.Printf("partition %d: retention has deleted offsets %d to %d; %s\n", e.Partition, e.Start, e.End-1, restorable(e.Grace))
	}))
	showDamage(a, c.Damage)
	showNotProved(a, c.NotProved)
}

func showNotProved(a *app.App, all []string) {
	for _, what := range all {
		a.Printf("not verified: %s\n", what)
	}
}
