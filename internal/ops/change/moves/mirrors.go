package moves

import (
	"context"
	"slices"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

// readMirrors finds the brokers that cannot run a mirror and, if others can, the mirrors. Moving replicas does not
// require DescribeConfigs, so a missing permission is no gap.
func readMirrors(ctx context.Context, t loop.Tools, r *staged.Survey) (gaps cover.Gaps) {
	type answer struct {
		id    int32
		found []cluster.Setting
		err   error
	}
	var unable []int32
	brokers := r.Layout.IDs()
	for _, got := range cluster.Each(brokers, func(id int32) answer {
		found, err := t.Cluster.Settings(ctx, staged.OfBroker(id), mirroring.SourcesDirSetting)
		return answer{id, found, err}
	}) {
		if got.err != nil {
			gaps = append(gaps, cluster.GapOf("the settings of "+staged.OfBroker(got.id).String(), got.err))
		} else if !isSet(got.found, mirroring.SourcesDirSetting) {
			unable = append(unable, got.id)
		}
	}
	if len(unable) > 0 && len(unable) < len(brokers) {
		var names []string
		for _, topic := range r.Layout.Topics {
			names = append(names, topic.Name)
		}
		settings, unread := cover.Seen(t.Cluster.TopicSettings(ctx, names, mirroring.SourceSetting))
		r.WithoutSources, r.Mirrors, gaps = unable, map[string]bool{}, append(gaps, unread...)
		for name, found := range settings {
			if isSet(found, mirroring.SourceSetting) {
				r.Mirrors[name] = true
			}
		}
	}
	return slices.DeleteFunc(gaps, func(g cover.Gap) bool { return g.Cause == cover.Permission })
}

func isSet(settings []cluster.Setting, name string) bool {
	return slices.ContainsFunc(settings, func(s cluster.Setting) bool { return s.Name == name && s.Value != nil && *s.Value != "" })
}
