package server

import (
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// mayDelete is log.ManagerOptions.MayDelete. Internal topics go on after a restore, because compaction only removes what
// they no longer need.
func (b *brokerRole) mayDelete(nowMs int64, topic string, c *config.TopicConfig) bool {
	if b.restoreHold.Load() && !types.IsInternalTopic(topic) {
		return false
	}
	return b.agreement.MayDelete(nowMs, c, b.loader.Image().Configs.Get(image.ResourceTopic, topic))
}
