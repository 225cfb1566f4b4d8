package image

import (
	"iter"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
)

// Names of the features that Kafka 4.4 finalizes.
const (
	FeatureMetadataVersion        = "metadata.version"
	FeatureKRaftVersion           = "kraft.version"
	FeatureTransactionVersion     = "transaction.version"
	FeatureGroupVersion           = "group.version"
	FeatureEligibleLeaderReplicas = "eligible.leader.replicas.version"
	FeatureShareVersion           = "share.version"
	FeatureStreamsVersion         = "streams.version"
)

// Features are the finalized feature levels (KIP-584).
type Features struct{ levels map[string]int16 }

// Level returns the finalized level of a feature, or 0 if it is not finalized.
func (f Features) Level(name string) int16 { return f.levels[name] }

// Has reports whether a feature is finalized.
func (f Features) Has(name string) bool { _, ok := f.levels[name]; return ok }

// MetadataVersion returns the level of metadata.version, or 0 before the first record.
func (f Features) MetadataVersion() int16 { return f.levels[FeatureMetadataVersion] }

// ELREnabled reports whether the controller tracks eligible leader replicas (KIP-966).
func (f Features) ELREnabled() bool { return f.levels[FeatureEligibleLeaderReplicas] >= 1 }

// Allows reports whether the cluster's tidemark.version lets a node write one of our own formats.
func (f Features) Allows(name formats.Name) bool {
	return formats.Allows(f.levels[formats.Feature], name)
}

// All yields the finalized features sorted by name.
func (f Features) All() iter.Seq2[string, int16] {
	return func(yield func(string, int16) bool) {
		for _, name := range slices.Sorted(maps.Keys(f.levels)) {
			if !yield(name, f.levels[name]) {
				return
			}
		}
	}
}

// with returns a copy of f with one level changed. Level 0 removes the feature.
func (f Features) with(name string, level int16) Features {
	next := maps.Clone(f.levels)
	if next == nil {
		next = map[string]int16{}
	}
	if level == 0 {
		delete(next, name)
	} else {
		next[name] = level
	}
	return Features{levels: next}
}
