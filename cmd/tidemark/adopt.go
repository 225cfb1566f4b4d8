package main

import (
	"github.com/tidemark-io/tidemark/internal/cli/serve"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/server"
)

func (node) Adopt(cfg config.ServerConfig, save, from string) (serve.Adopted, error) {
	done, err := server.Adopt(cfg, save, from)
	return serve.Adopted(done), err
}
