package reconcile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/evidence"
	"github.com/tidemark-io/tidemark/internal/ops/moment"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile"
	"github.com/tidemark-io/tidemark/internal/ops/reconcile/match"
	"github.com/tidemark-io/tidemark/internal/ops/replay"
	"github.com/tidemark-io/tidemark/internal/ops/source"
	"github.com/tidemark-io/tidemark/internal/ops/words"
)

type options struct {
	sent, effects, keys     []string
	sentQuery, effectsQuery string
	group, from, id, pair   string
	show                    int
	grace                   time.Duration
}

const sources = "file:PATH, topic:NAME, sqlite:PATH or postgres://..."

// Command returns the reconcile command.
func Command(a *app.App) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "reconcile TOPIC",
		Short: "Compare by id what was sent, what the log has and what was done",
		Long: "Reads the ledger of a sender, the log of a topic and the ledger of a consumer, and compares them by the ids of\n" +
			"the events:\n\n" +
			"  LOST           acknowledged, and not in the log\n" +
			"  REFUSED        refused, and in the log all the same\n" +
			"  RECOVERED      the sender got no answer, and the log has it\n" +
			"  NOT SENT       the sender got no answer, and the log does not have it: it may be sent again\n" +
			"  TWICE          the log has it more than once\n" +
			"  NO EFFECT      the group has passed it without an effect, so nobody will deliver it again\n" +
			"  IN HAND        no effect yet, and the group has not passed it\n" +
			"  NO RECORD      done, and not in the log\n" +
			"  SECOND EFFECT  done more than once\n" +
			"  DISORDER       done after a later event of the same entity\n" +
			"  UNDECIDED      it may still come, or was removed by retention or compaction\n\n" +
			"--pair compares two topics to which the same events go, and --keys the last record of each key with a cache.\n\n" +
			"The exit code is 2 for LOST, REFUSED, NO EFFECT, NO RECORD, SECOND EFFECT, DISORDER, ONLY OLD, STALE KEY and\n" +
			"MISSING KEY, else 3 for IN HAND and UNDECIDED.",
		Example: "  tidemark reconcile orders --sent sends.ndjson --effects sqlite:billing.db --effects topic:orders.quarantine --group billing\n" +
			"  tidemark reconcile orders --sent postgres://shop/orders --from 2h\n" +
			"  tidemark reconcile orders --pair orders-v2\n  tidemark reconcile prices --keys sqlite:cache.db --effects-query \"SELECT sku AS id FROM prices\"",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteTopics,
		RunE:              func(cmd *cobra.Command, args []string) error { return run(cmd.Context(), a, args[0], o) },
	}
	f := cmd.Flags()
	f.StringArrayVar(&o.sent, "sent", nil, "`SOURCE` of a sender's ledger: "+sources+" (an outbox); may be repeated")
	f.StringVar(&o.sentQuery, "sent-query", "", "`SQL` of a database with --sent: columns id, and if known topic, partition, offset, outcome and at_ms; $1 is the topic; default: the outbox of consumer/outbox")
	f.StringArrayVar(&o.effects, "effects", nil, "`SOURCE` of a consumer's ledger: "+sources+" (an inbox), or a quarantine topic; may be repeated")
	f.StringVar(&o.effectsQuery, "effects-query", "", "`SQL` of a database with --effects or --keys: columns as in --sent-query, and entity and seq; $1 is the group; default: the inbox of consumer/effect")
	f.StringVar(&o.group, "group", "", "the consumer's group: a record that it has passed must have an effect")
	f.StringVar(&o.from, "from", "", "begin at this `POSITION`: a time, an age such as 2h, a file of \"tidemark offsets --save\", or the directory of an evidence, for its log starts")
	f.StringVar(&o.id, "id", source.DefaultID, "where a record has its id: header:NAME, key or json:FIELD")
	f.StringVar(&o.pair, "pair", "", "compare with this newer `TOPIC`, to which the same events go")
	f.StringArrayVar(&o.keys, "keys", nil, "compare with the keys of a cache in this `SOURCE`, whose lines have a key as id")
	f.IntVar(&o.show, "show", match.MaxItems, "how many events of each kind to name")
	f.DurationVar(&o.grace, "grace", reconcile.DefaultGrace, "with --pair and --keys: how long a record may take to get there")
	return cmd
}

// check refuses flags that do not go together.
func (o *options) check() error {
	kinds := 0
	for _, given := range []bool{len(o.sent)+len(o.effects) > 0, o.pair != "", len(o.keys) > 0} {
		if given {
			kinds++
		}
	}
	switch {
	case kinds == 0:
		return app.Usage("there is nothing to compare the log with").Fix("name a ledger with --sent or --effects, a topic with --pair, or a cache with --keys")
	case kinds > 1:
		return app.Usage("--pair, --keys and the ledgers are separate comparisons; give one of them")
	case o.show < 1:
		return app.Usage("--show is %d; it must be at least 1", o.show)
	}
	return nil
}

// garbageBytes is how much garbage there may be beside the table of ids. With Go's default,
// the process would take twice the memory of the table.
const garbageBytes = 96 << 20

// collect tells the garbage collector how often to run, for the present size of the table.
func collect() {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(live)
	debug.SetGCPercent(int(min(max(garbageBytes*100/max(live[0].Value.Uint64(), 1), 5), 1000)))
}

func run(ctx context.Context, a *app.App, topic string, o options) error {
	if err := o.check(); err != nil {
		return err
	}
	id, err := source.ParseID(o.id)
	if err != nil {
		return app.Usage("--id: %v", err)
	}
	adm, err := a.Admin(ctx)
	if err != nil {
		return err
	}
	defer adm.Close()
	r := reconcile.Options{Client: adm.Raw, Topic: topic, ID: id, Items: o.show, Grace: o.grace, Group: o.group}
	r.Progress = func(what string, n int64) {
		if collect(); a.Watched {
			fmt.Fprintf(a.Err, "\r%s: %s\x1b[K", what, words.Count(n))
		}
	}
	done := func() { // removes the line from the terminal
		if a.Watched {
			fmt.Fprint(a.Err, "\r\x1b[K")
		}
	}
	if r.From, err = o.start(ctx, a, adm, topic); err != nil {
		return err
	}
	ledgers := source.LedgerOptions{Client: adm.Raw, Topic: topic, Group: o.group, ID: id}
	switch {
	case o.pair != "":
		res, err := reconcile.Pair(ctx, r, o.pair)
		if done(); err != nil {
			return o.explain(err, topic)
		}
		return showPair(a, topic, o.pair, res)
	case len(o.keys) > 0:
		cache, err := ledgers.OpenAll(source.Consumer, o.keys, o.effectsQuery)
		if err != nil {
			return app.Usage("--keys: %v", err)
		}
		res, err := reconcile.Keys(ctx, r, cache)
		if done(); err != nil {
			return o.explain(err, topic)
		}
		return showKeys(a, topic, res)
	}
	if r.Sent, err = ledgers.OpenAll(source.Sender, o.sent, o.sentQuery); err != nil {
		return app.Usage("--sent: %v", err)
	}
	if r.Effects, err = ledgers.OpenAll(source.Consumer, o.effects, o.effectsQuery); err != nil {
		return app.Usage("--effects: %v", err)
	}
	res, err := reconcile.Ledgers(ctx, r)
	if done(); err != nil {
		return o.explain(err, topic)
	}
	return showLedgers(a, o, res)
}

func (o *options) explain(err error, topic string) error {
	if errors.Is(err, match.ErrNoID) {
		return app.Failed("reconcile %s: %w", topic, err).Fix("say where the id is with --id, or with a column id in the query of a ledger")
	}
	return app.Explain(err, "", "reconcile %s", topic)
}

// start returns the position that --from names, nil without one.
func (o *options) start(ctx context.Context, a *app.App, adm *app.Admin, topic string) (*boundary.Boundary, error) {
	if o.from == "" {
		return nil, nil
	}
	info, err := os.Stat(o.from)
	switch {
	case err != nil:
		at, err := moment.Parse(o.from, time.Now())
		if err != nil {
			return nil, app.Usage("--from: there is no file %s, and %v", o.from, err)
		}
		ctx, cancel := a.Request(ctx)
		defer cancel()
		b, err := replay.Since(ctx, adm.Raw, topic, at.UnixMilli())
		if err != nil {
			return nil, app.Explain(err, "", "offsets of %s", topic)
		}
		return &b, nil
	case info.IsDir():
		e, err := evidence.Load(o.from)
		if err != nil {
			return nil, app.Failed("--from: %w", err)
		}
		b := e.LogStarts()
		return &b, nil
	}
	s, err := replay.Load(o.from)
	if err != nil {
		return nil, app.Failed("--from: %w", err)
	}
	return &s.Boundary, nil
}
