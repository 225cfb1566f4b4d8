package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/cmd/tidemark/internal/unmap"
	"github.com/tidemark-io/tidemark/internal/cli"
	"github.com/tidemark-io/tidemark/internal/client/httpaddr"
	"github.com/tidemark-io/tidemark/internal/console"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/server"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/ops/connect"
	"github.com/tidemark-io/tidemark/internal/ops/messages/mask"
	"github.com/tidemark-io/tidemark/internal/ops/messages/payload"
)

// node gives the command line the server.
type node struct{}

func (node) Format(cfg config.ServerConfig, f config.Format) (string, error) {
	return server.Format(cfg, f)
}

func (node) Join(ctx context.Context, cfg config.ServerConfig, j config.Join) (string, config.JoinOutcome, error) {
	return server.Join(ctx, cfg, j)
}

func (node) Recover(ctx context.Context, cfg config.ServerConfig, confirm func(config.Recovery) error) (config.Recovery, error) {
	return server.Recover(ctx, cfg, confirm)
}

// Run runs a server with its start-up screen on standard output and its log
// on standard error. With a log in JSON there is no such screen, because
// collectors read both as one.
func (node) Run(ctx context.Context, cfg config.ServerConfig, logJSON bool) error {
	ctx, stop := untilHangup(ctx)
	defer stop()
	level := new(slog.LevelVar)
	o := server.Options{
		Program:  os.Args[0],
		Logger:   telemetry.NewLogger(os.Stderr, level, logJSON),
		LogLevel: level,
		Version:  cli.Version(),
		Pages:    pages,
		Started:  unmap.Binary,
	}
	if !logJSON {
		o.Out = os.Stdout
	}
	slog.SetDefault(o.Logger) // for what libraries log
	return server.Run(ctx, cfg, o)
}

// pages returns the console for the admin listener of a server.
func pages(o server.PagesOptions) server.Pages {
	return console.NewEmbedded(func() (console.Options, error) {
		registry, err := payload.Registry(o.SchemaRegistry)
		if err != nil { // its text may contain a password
			return console.Options{}, errors.New("admin.console.schema.registry is not a valid URL; write special characters of a password as %NN")
		}
		way, err := o.Entrance()
		if err != nil {
			return console.Options{}, err
		}
		pages := console.Options{Registry: registry, AllowChanges: o.AllowChanges, Hosts: o.Hosts, Warning: o.Warning, Version: o.Version}
		if pages.Masks, err = mask.Parse(o.Masks...); err != nil {
			return pages, fmt.Errorf("admin.console.mask: %w", err)
		}
		if len(o.Connect) > 0 {
			urls, user, err := httpaddr.Parse(strings.Join(o.Connect, ","))
			if err != nil {
				return pages, errors.New("admin.console.connect is not a valid URL")
			}
			pages.Connect = connect.New(urls, user, http.DefaultClient) // each request has a deadline
		}
		client := append(console.ClientOptions(), kgo.SeedBrokers(way.Bootstrap), kgo.Dialer(way.Dial))
		if !o.Login {
			pages.Client, err = kgo.NewClient(client...)
			return pages, err
		}
		pages.Login = &console.Login{Client: client, Mechanisms: way.Mechanisms, Registry: console.RegistryLogin(o.RegistryLogin), Limiter: o.Limiter}
		if o.Issuer != "" {
			pages.Login.SSO = &console.SSO{Issuer: o.Issuer, ClientID: o.ClientID, ClientSecret: o.ClientSecret, Scopes: o.Scopes, Logger: o.Logger}
		}
		return pages, pages.Login.Check()
	})
}
