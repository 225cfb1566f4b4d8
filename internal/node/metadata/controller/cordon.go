package controller

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// hasUncordonedDir reports whether a broker may get new replicas (KIP-1066). A broker tells its
// cordons in its heartbeats, and a new registration forgets them. The stored setting * needs no
// broker to be understood, so it also holds from a restart until the first heartbeat.
func (c *Core) hasUncordonedDir(b *image.Broker) bool {
	if c.cordonsAll(b.ID) {
		return false
	}
	if len(b.LogDirs) == 0 || b.CordonedLogDirs == nil {
		return true
	}
	return slices.ContainsFunc(b.LogDirs, func(dir types.UUID) bool { return !slices.Contains(b.CordonedLogDirs, dir) })
}

func (c *Core) cordonsAll(broker int32) bool {
	value, _ := c.now().Configs.Value(image.ResourceBroker, strconv.Itoa(int(broker)), config.CordonSetting)
	return strings.TrimSpace(value) == "*"
}

// planUncordoned removes the cordon of a broker that is unregistered. Nobody could do that later,
// and a new broker with its id would get no replicas.
func (c *Core) planUncordoned(p *plan, broker int32) {
	if c.cordonsAll(broker) {
		p.add(&recordschema.ConfigRecord{ResourceType: int8(image.ResourceBroker), ResourceName: strconv.Itoa(int(broker)), Name: config.CordonSetting})
	}
}
