package controller

import (
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// StoreSaltKey stores the key of SCRAM's made-up salts, unless the cluster has one. It must never change: a client
// would see which salts change with it.
func (c *Core) StoreSaltKey(key string) Result[struct{}] {
	if c.now().Configs.SaltKey() != "" {
		return Result[struct{}]{}
	}
	return Result[struct{}]{Records: []recordschema.MetadataRecord{image.SaltKeyRecord(key)}}
}
