// Package console implements "tidemark console", which serves web pages about a cluster.
package console

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/console"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/watch"
)

type options struct {
	listen                    string
	allowChanges              bool
	registry                  []string
	hosts                     []string
	stalledAfter, behindAfter time.Duration
}

// Command returns the console command. version is shown on the pages.
func Command(a *app.App, version string) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:   "console",
		Short: "Serve web pages about a cluster: health, topics, messages, groups",
		Long: "Serves web pages about the cluster of --bootstrap-server, which may be Tidemark or any other Kafka.\n\n" +
			"Everybody who can open the pages can read the messages. So they are served on this machine only, unless\n" +
			"--listen says otherwise. They change nothing in the cluster without --allow-changes.",
		Example: "  tidemark console\n  tidemark console -b kafka-1:9092 --schema-registry http://registry:8081\n" +
			"  tidemark console --listen 10.0.0.5:9645 --host console.example.com",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), a, o, version) },
	}
	f := cmd.Flags()
	f.StringVar(&o.listen, "listen", "127.0.0.1:9645", "`HOST:PORT` to serve on")
	f.BoolVar(&o.allowChanges, "allow-changes", false, "let people change settings, reset offsets and send quarantined records back")
	app.BindRegistry(cmd, &o.registry)
	f.StringSliceVar(&o.hosts, "host", nil, "`NAME` under which browsers open the pages, beside localhost, this machine's name and IP addresses")
	f.DurationVar(&o.stalledAfter, "stalled-after", line.DefaultStalledMs*time.Millisecond, "time without progress from which a group needs attention, as for \"tidemark lines\"")
	f.DurationVar(&o.behindAfter, "behind-after", line.DefaultBehindMs*time.Millisecond, "age of the oldest waiting record from which a group that does not catch up is too slow; 0 turns that off")
	return cmd
}

func run(ctx context.Context, a *app.App, o options, version string) error {
	registry, err := a.Registry(o.registry)
	if err != nil {
		return err
	}
	cl, err := a.Client(ctx, console.ClientOptions()...)
	if err != nil {
		return err
	}
	defer cl.Close()
	return serve(ctx, a, cl, registry, o, version)
}

func serve(ctx context.Context, a *app.App, cl *kgo.Client, registry *sr.Client, o options, version string) error {
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", o.listen)
	if err != nil {
		return app.Failed("listen on %s: %w", o.listen, err).Fix("name another with --listen HOST:PORT")
	}
	thresholds := line.Options{StalledMs: o.stalledAfter.Milliseconds(), BehindMs: cmp.Or(o.behindAfter.Milliseconds(), -1)}
	c := console.New(console.Options{
		Client: cl, Registry: registry, AllowChanges: o.allowChanges, Hosts: o.hosts, Version: version,
		Watch: watch.Options{Timeout: a.Timeout, Lines: thresholds},
	})
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	reading := make(chan struct{})
	go func() { defer close(reading); c.Run(ctx) }()
	srv := &http.Server{
		Handler: c, ReadHeaderTimeout: 10 * time.Second, ReadTimeout: 30 * time.Second, WriteTimeout: time.Minute, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 1 << 16,
	}
	a.Note("the console is on http://%s; stop with Ctrl-C", listener.Addr())
	if ip, ok := listener.Addr().(*net.TCPAddr); ok && !ip.IP.IsLoopback() {
		a.Note("note: it is reachable from other machines, and whoever opens it can read all messages")
	}
	context.AfterFunc(ctx, func() {
		end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
		defer cancel()
		_ = srv.Shutdown(end)
	})
	err = srv.Serve(listener)
	stop()
	<-reading
	if !errors.Is(err, http.ErrServerClosed) {
		return app.Failed("serve: %w", err)
	}
	return nil
}
