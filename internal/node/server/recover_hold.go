package server

import (
	"math"
	"slices"
	"strconv"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// keepingValue is the value of a topic's setting with which a cleanup policy removes nothing.
type keepingValue struct{ policy, key, value string }

var forEver = strconv.FormatInt(math.MaxInt64, 10)

// The upper limit of compaction's lag comes last, because it may not be below the lower one.
var keepingValues = []keepingValue{
	{"delete", "retention.ms", "-1"},
	{"delete", "retention.bytes", "-1"},
	{"compact", "min.compaction.lag.ms", forEver},
	{"compact", "max.compaction.lag.ms", forEver},
}

// holdCleanup returns an image in which no topic loses records to retention or compaction, and what it has changed for
// that. It is for metadata that is known to lack changes: one of those may have made a topic keep its records longer.
// Internal topics go on, because compaction only removes what they no longer need.
func holdCleanup(im *image.Image, node config.Node) (*image.Image, []config.HeldSetting, error) {
	state, held := image.NewState(im), []config.HeldSetting{}
	for topic := range im.Topics.All() {
		if types.IsInternalTopic(topic.Name) {
			continue
		}
		settings := im.Configs.Topic(node, topic.Name)
		for _, k := range keepingValues {
			was := settings.String(k.key)
			if was == k.value || !slices.Contains(settings.List("cleanup.policy"), k.policy) {
				continue
			}
			_, own := im.Configs.Value(image.ResourceTopic, topic.Name, k.key)
			held = append(held, config.HeldSetting{Topic: topic.Name, Key: k.key, Was: was, Inherited: !own})
			err := state.Replay(&recordschema.ConfigRecord{ResourceType: int8(image.ResourceTopic), ResourceName: topic.Name, Name: k.key, Value: &k.value})
			if err != nil {
				return nil, nil, err
			}
		}
	}
	return state.Image(im.Offset, im.Epoch), held, nil
}
