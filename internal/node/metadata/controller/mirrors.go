package controller

import (
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/bookkeeping"
	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func isMirrorSetting(r image.Resource, key string) bool {
	return r.Type == image.ResourceTopic && mirroring.IsSetting(key)
}

func isBookkeeping(r image.Resource, key string) bool {
	return r.Type == image.ResourceTopic && bookkeeping.IsKey(key)
}

// storedValue returns what is stored for a setting that is given a value. An empty value removes bookkeeping.
func storedValue(r image.Resource, key string, value *string) *string {
	if value == nil || !isBookkeeping(r, key) {
		return value
	}
	if text := strings.TrimSpace(*value); text != "" {
		return &text
	}
	return nil
}

// checkMirror checks what the tables of the settings cannot: whether this cluster, and this topic, may have a mirror.
func (c *Core) checkMirror(topic string, proposed map[string]string) *kerrors.Error {
	_, exists := c.now().Topics.ByName(topic)
	ordinary := exists && !c.now().Configs.IsMirror(topic)
	state, _ := c.now().Configs.Value(image.ResourceTopic, topic, mirroring.StateSetting)
	switch {
	case proposed[mirroring.StateSetting] == "" && exists && mirroring.State(state).Copies():
		// A program that resets topics to declared settings would end the copy, and leave its transactions open.
		return kerrors.New(kerrors.InvalidConfig, "%s is a mirror that is %s, so its mirror.* settings cannot be removed; "+
			"promote it with \"tidemark change plan cutover\" or \"tidemark mirror failover\"", topic, state)
	case proposed[mirroring.StateSetting] == "":
		return nil
	case types.IsInternalTopic(topic):
		return kerrors.New(kerrors.InvalidConfig, "%s belongs to the coordinators of this cluster, and cannot be a mirror", topic)
	case !c.now().Features.Allows(formats.Mirrors):
		return kerrors.New(kerrors.InvalidConfig, "a mirror needs %s %d, and this cluster has %d; raise it with "+
			"\"tidemark cluster upgrade\"", formats.Feature, formats.LevelOf(formats.Mirrors), c.now().Features.Level(formats.Feature))
	case ordinary && proposed[mirroring.StateSetting] == string(mirroring.Starting):
		return kerrors.New(kerrors.InvalidConfig, "%s may have records of its own, which a mirror that is %s would drop; "+
			"set %s=%s", topic, mirroring.Starting, mirroring.StateSetting, mirroring.Following)
	}
	return nil
}

// checkMirrorKept refuses an AlterConfigs request that would change a setting of a mirror. That request removes what it
// leaves out, so a program that knows nothing of mirrors would promote them. It may repeat the present value.
func checkMirrorKept(key, present, asked string) error {
	if strings.TrimSpace(asked) == present {
		return nil
	}
	return kerrors.New(kerrors.InvalidConfig, "%s is changed with IncrementalAlterConfigs, not with AlterConfigs", key)
}

// firstMirror returns the name of a topic that is a mirror, or "".
func (c *Core) firstMirror() string {
	for r, values := range c.now().Configs.All() {
		if r.Type == image.ResourceTopic && values[mirroring.StateSetting] != "" {
			return r.Name
		}
	}
	return ""
}
