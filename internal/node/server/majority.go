package server

import (
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// mayDelete is log.ManagerOptions.MayDelete.
func (b *brokerRole) mayDelete(topic string, c *config.TopicConfig) bool {
	return b.agreement.MayDelete(c, b.loader.Image().Configs.Get(image.ResourceTopic, topic))
}
