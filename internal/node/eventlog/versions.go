package eventlog

import (
	"strconv"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// This file records what decides whether a rollback is possible: the version of each node, and the feature levels.

// noteVersion compares this start with the previous one. A reader cannot, because that may precede its query by months.
func (c *Log) noteVersion() {
	starts := c.Events(&history.Query{Events: true, Kinds: []history.Kind{history.Started}}, nowMs()).Events
	if len(starts) < 2 {
		return
	}
	before, now := starts[len(starts)-2].Text, starts[len(starts)-1].Text
	if before != now {
		change := history.Setting{Name: "version", Old: &before, New: &now}
		c.Note(history.Event{AtMs: c.startedMs, Kind: history.VersionChanged, Node: &c.opts.NodeID, Settings: []history.Setting{change}})
	}
}

func (w *MetadataEvents) seeFeature(r *recordschema.FeatureLevelRecord, before *image.Image) {
	old := before.Features.Level(r.Name)
	if before.Cluster.Len() == 0 || old == r.FeatureLevel { // a new cluster's first levels are no change
		return
	}
	format := func(level int16) *string { return new(strconv.Itoa(int(level))) }
	e := w.eventOf(history.FeaturesChanged)
	e.Settings = append(e.Settings, history.Setting{Name: r.Name, Old: format(old), New: format(r.FeatureLevel)})
}
