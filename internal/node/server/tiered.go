package server

import (
	"fmt"

	"github.com/tidemark-io/tidemark/internal/node/storage/objstore"
	"github.com/tidemark-io/tidemark/internal/node/storage/remote"
)

// openRemote prepares tiered storage. It makes no request, so a store that is down does not hold up the start.
func (b *brokerRole) openRemote() (err error) {
	cfg := b.cfg.Remote
	store := objstore.Failing(remote.ErrNoStore)
	if cfg.URL != "" {
		store, err = objstore.Open(objstore.Options{URL: cfg.URL, AccessKey: cfg.AccessKey, SecretKey: cfg.SecretKey, Role: cfg.Role})
		if err != nil {
			return fmt.Errorf("remote.log.storage.url: %w", err)
		}
	}
	b.remote = remote.New(remote.Options{Store: store, ClusterID: b.dirs.ClusterID, Config: cfg, Logger: b.log})
	return nil
}
