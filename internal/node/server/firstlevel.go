package server

import (
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// firstOwnLevel returns the tidemark.version that the settings of this node need from a new cluster.
func (s *base) firstOwnLevel() (level int16) {
	if s.cfg.Mirrors.SourcesDir != "" {
		level = formats.LevelOf(formats.Mirrors)
	}
	if s.cfg.Remote.URL != "" {
		level = max(level, formats.LevelOf(formats.Tiering))
	}
	return level
}

// withOwnLevel returns the first records of a new cluster with at least a level of tidemark.version. A node may get its
// bucket after it was formatted and before its first start, as every node of "tidemark cluster init" on loopback does.
// The records go only into an empty log, so this never raises the level of a cluster that has run.
func withOwnLevel(bootstrap []recordschema.MetadataRecord, level int16) []recordschema.MetadataRecord {
	afterLevels := 0
	for i, r := range bootstrap {
		feature, ok := r.(*recordschema.FeatureLevelRecord)
		if !ok {
			continue
		}
		if feature.Name == formats.Feature && feature.FeatureLevel >= level {
			return bootstrap
		}
		afterLevels = i + 1
	}
	if level == 0 || afterLevels == 0 {
		return bootstrap
	}
	var raise recordschema.MetadataRecord = &recordschema.FeatureLevelRecord{Name: formats.Feature, FeatureLevel: level}
	return slices.Insert(slices.Clone(bootstrap), afterLevels, raise)
}
