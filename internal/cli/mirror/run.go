package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/access"
	"github.com/tidemark-io/tidemark/internal/ops/mirror"
	"github.com/tidemark-io/tidemark/internal/ops/mirror/needs"
	"github.com/tidemark-io/tidemark/internal/wait"
)

const (
	defaultEvery = 5 * time.Second
	// roundTimeout ends a round that hangs. The next one goes on with what is left.
	roundTimeout = time.Minute
)

type runOptions struct {
	topics         []string
	followLogStart []string
	every          time.Duration
	reverse        bool
	clients, all   bool
}

func runCommand(a *app.App) *cobra.Command {
	var o runOptions
	cmd := &cobra.Command{
		Use:   "run SOURCE [--all | --topics REGEX]",
		Short: "Create mirrors, and keep their configs and group offsets in sync",
		Long: "Keeps mirrors in sync with the source cluster. The brokers copy the records, even when this command is not running.\n" +
			"The command creates a mirror for each topic that matches, adds partitions, and copies settings and the committed\n" +
			"offsets of groups. Without --topics it maintains the existing mirrors. Without --reverse it never changes an\n" +
			"ordinary topic.\n\n" +
			"A mirror keeps the records that the source deletes, until its own retention ends, unless --follow-log-start\n" +
			"chooses it. Only the repartition topics of Kafka Streams always lose what every group has finished.\n\n" +
			"With --clients it also copies ACLs, quotas and the settings of groups, and gives a new mirror as many replicas as\n" +
			"its source has. It never removes a DENY, copies no cluster admin permissions, and leaves alone the topics that\n" +
			"have moved here, and their users. A new mirror is created only once its ACLs are in place.\n\n" +
			"It is stateless, and safe to kill or run twice. It logs what it changes, and each problem once.",
		Example:           "  tidemark mirror run old --topics 'orders.*' --topics _schemas",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: app.CompleteContexts,
		RunE:              func(cmd *cobra.Command, args []string) error { return o.run(cmd.Context(), a, args[0]) },
	}
	bindTopics(cmd, &o.topics)
	cmd.Flags().BoolVar(&o.all, "all", false, "mirror the whole cluster; the same as --topics '.*' --clients")
	cmd.MarkFlagsMutuallyExclusive("all", "topics")
	cmd.Flags().StringArrayVar(&o.followLogStart, "follow-log-start", nil,
		"for topics that match `REGEX`, also delete what the source deletes by retention or DeleteRecords; repeatable")
	cmd.Flags().BoolVar(&o.clients, "clients", false, "also copy what the clients need here: ACLs, quotas, the settings of groups, and the number of replicas")
	cmd.Flags().DurationVar(&o.every, "interval", defaultEvery, "time between syncs, at most 10s")
	cmd.Flags().BoolVar(&o.reverse, "reverse", false,
		"first turn the ordinary topics that match into mirrors, if they have only records that the source has too, at the same offsets")
	return cmd
}

func (o runOptions) run(ctx context.Context, a *app.App, source string) error {
	if o.every <= 0 || o.every > 2*defaultEvery {
		return app.Usage("--interval must be above 0, and at most 10s")
	}
	if o.reverse && len(o.topics) == 0 {
		return app.Usage("--reverse needs --topics")
	}
	if o.all {
		o.topics, o.clients = []string{".*"}, true
	}
	chosen, err := selection(o.topics)
	if err != nil {
		return err
	}
	following, err := mirror.Select(o.followLogStart)
	if err != nil {
		return app.Usage("--follow-log-start: %v", err).Fix("use a pattern such as '.*' or 'orders|payments'")
	}
	pair, err := Connect(ctx, a, source)
	if err != nil {
		return err
	}
	defer pair.Close()
	if o.reverse {
		if err := reverse(ctx, a, pair, chosen); err != nil {
			return err
		}
	}
	runner := mirror.Runner{Pair: pair, Topics: chosen, FollowLogStart: following}
	if o.clients {
		if runner.Clients, err = follower(a, source); err != nil {
			return err
		}
	}
	log := roundLog{log: a.Logger(), source: source}
	log.log.Info("running", "source", source)
	for {
		limited, cancel := context.WithTimeout(ctx, max(roundTimeout, a.Timeout))
		round, err := runner.Round(limited)
		cancel()
		if ctx.Err() != nil {
			return nil //nolint:nilerr // it runs until it is stopped
		}
		log.write(round, err)
		if wait.Sleep(ctx, o.every) != nil {
			return nil
		}
	}
}

// follower returns what decides about the ACLs and the quotas of a source.
func follower(a *app.App, source string) (*needs.Follower, error) {
	other, err := a.Beside(source)
	if err != nil {
		return nil, err
	}
	f := &needs.Follower{}
	if login := other.File.Password(); login != nil {
		f.Login = access.Principal(login.Username())
	}
	return f, nil
}

// roundLog logs rounds. What stays the same from one round to the next is logged once.
type roundLog struct {
	log    *slog.Logger
	source string
	said   map[string]bool
	warned bool
}

func (l *roundLog) write(r mirror.Round, failed error) {
	before := l.said
	wasWarned := l.warned
	l.said = map[string]bool{}
	l.warned = false
	once := func(level slog.Level, text, fix string) {
		l.warned = l.warned || level > slog.LevelInfo
		l.said[text] = true
		switch {
		case before[text]:
		case fix == "":
			l.log.Log(context.Background(), level, text)
		default:
			l.log.Log(context.Background(), level, text, "fix", fix)
		}
	}
	if failed != nil {
		r.Errors = append(r.Errors, failed)
	} else if len(r.Mirrors)+len(r.Withheld)+len(r.Done)+len(r.Errors)+len(r.Gaps) == 0 {
		once(slog.LevelWarn, "no topic here is a mirror of "+l.source+", and no new one matches --topics", "see \"tidemark mirror check\"")
	}
	for _, text := range r.Done {
		l.log.Info(text)
	}
	for _, text := range r.Remarks {
		once(slog.LevelInfo, text, "")
	}
	for _, text := range r.Warnings {
		once(slog.LevelWarn, text, "")
	}
	for _, err := range r.Errors {
		explained := app.From(err)
		once(slog.LevelError, explained.Message, explained.Hint)
	}
	for _, gap := range r.Gaps {
		once(slog.LevelWarn, "could not check "+gap.String(), "")
	}
	for _, s := range r.Mirrors {
		if text := s.FirstCopy(); text != "" {
			once(slog.LevelInfo, s.Topic+": first copy: "+text, "")
		}
		for _, t := range mirror.Alike(s.Troubles) {
			once(slog.LevelWarn, fmt.Sprintf("%s: %s: %s", t.Places, t.Word, t.Why), t.Fix)
		}
	}
	if wasWarned && !l.warned {
		l.log.Info("all problems are resolved")
	}
}
