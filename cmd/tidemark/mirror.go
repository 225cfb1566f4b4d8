package main

import (
	"github.com/tidemark-io/tidemark/internal/client/mirrorsource"
	"github.com/tidemark-io/tidemark/internal/node/replica/mirrorfetch"
)

// openMirrorSource gives a broker the client with which it reaches the source of a mirror.
func openMirrorSource(path string) (mirrorfetch.Client, error) {
	client, err := mirrorsource.Open(path)
	if err != nil {
		return nil, err
	}
	return client, nil
}
