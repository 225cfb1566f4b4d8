package handover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// shareSettings decide which records the workers of a share group get, and where those go that they give up. Other
// groups keep such settings in their clients.
var shareSettings = []string{"errors.deadletterqueue.topic.name", "share.auto.offset.reset", "share.isolation.level"}

// readShareSettings compares the settings of the share groups of a reading in both clusters.
func (h *Engine) readShareSettings(ctx context.Context, r *staged.HandoverReading) {
	for _, g := range r.Groups {
		if !g.Share {
			continue
		}
		differences, err := h.shareDifferences(ctx, g.Name)
		r.Differences = append(r.Differences, differences...)
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			r.Differences = append(r.Differences, "SETTINGS: those of share group "+g.Name+" cannot be compared. "+
				"Allow your users in both clusters DescribeConfigs on it")
		} else if err != nil {
			r.Gaps = append(r.Gaps, cluster.GapOf("the settings of share group "+g.Name, err))
		}
	}
}

func (h *Engine) shareDifferences(ctx context.Context, group string) (sentences []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*h.t.Timeout)
	defer cancel()
	of := cluster.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group}
	lefts, err := h.sides().Source.Settings(ctx, of, shareSettings...)
	if err != nil {
		return nil, err
	}
	targets, err := h.sides().Here.Settings(ctx, of, shareSettings...)
	if err != nil {
		return nil, err
	}
	left, target := h.names()
	for _, name := range shareSettings {
		if was, then := valueOf(lefts, name), valueOf(targets, name); was != then {
			sentences = append(sentences, fmt.Sprintf("SETTINGS: share group %s has %s=%q in %s, and %q in %s. Make them the same",
				group, name, was, left, then, target))
		}
	}
	return sentences, nil
}

// valueOf returns the value of a setting, or "" if it has none or the cluster does not know it.
func valueOf(settings []cluster.Setting, name string) string {
	i := slices.IndexFunc(settings, func(s cluster.Setting) bool { return s.Name == name })
	if i < 0 || settings[i].Value == nil {
		return ""
	}
	return *settings[i].Value
}
