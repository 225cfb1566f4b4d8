package main

import (
	"context"

	"github.com/tidemark-io/tidemark/internal/extension/lossreport"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/server"
)

func (node) FindLoss(ctx context.Context, cfg config.ServerConfig) (lossreport.Refusal, error) {
	return server.FindLoss(ctx, cfg)
}

func (node) AcceptLoss(r lossreport.Refusal) error { return server.AcceptLoss(r) }
