package bookkeeping

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/lineage"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// IsKey reports whether a setting of a topic is bookkeeping.
func IsKey(name string) bool {
	return mirroring.IsSetting(name) || name == lineage.Setting || name == tiering.IDSetting || name == tiering.RestoreSetting
}

// Change is one operation of IncrementalAlterConfigs.
type Change = kmsg.IncrementalAlterConfigsRequestResourceConfig

// Spared reports whether one of the changes of a resource is a deletion that the controller passes over. Beside changes
// of overrides, it comes from a tool that clears away what it does not know. Whoever means it sets the empty value.
func Spared(r *kmsg.IncrementalAlterConfigsRequestResource, c Change) bool {
	if r.ResourceType != kmsg.ConfigResourceTypeTopic || c.Op != kmsg.IncrementalAlterConfigOpDelete || !IsKey(c.Name) {
		return false
	}
	return slices.ContainsFunc(r.Configs, func(other Change) bool { return !IsKey(other.Name) })
}
