package bookkeeping

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/lineage"
	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/extension/tiering"
)

// IsKey reports whether a setting of a topic is bookkeeping.
func IsKey(name string) bool {
	return mirroring.IsSetting(name) || name == lineage.Setting || name == tiering.IDSetting || name == tiering.RestoreSetting
}

// The cluster-wide keys of tiered storage.
const (
	// BucketMarker holds the key of the object by which a broker recognizes its cluster's bucket.
	BucketMarker = "remote.log.marker"
	// BucketConflicts lists the bucket prefixes in which a leader has found another cluster's records.
	BucketConflicts = "remote.log.conflicts"
)

// IsClusterKey reports whether a cluster-wide setting is bookkeeping: state that a broker or a command has stored, and
// that no operator declares.
func IsClusterKey(name string) bool {
	switch name {
	case BucketMarker, BucketConflicts, backupreport.OwnerSetting, backupreport.HoldSetting, history.AcknowledgedSetting, exposure.Setting:
		return true
	}
	return false
}

// Has reports whether a setting of a resource is bookkeeping.
func Has(kind kmsg.ConfigResourceType, resource, name string) bool {
	if kind == kmsg.ConfigResourceTypeBroker {
		return resource == "" && IsClusterKey(name)
	}
	return kind == kmsg.ConfigResourceTypeTopic && IsKey(name)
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
