package handlers

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/security/acl"
)

func TestAnEventNeedsTheRightsOnAllThatItNames(t *testing.T) {
	both := []history.Topic{{Name: "t"}, {Name: "hidden"}}
	settings := []history.Setting{{Name: "s"}}
	letters := map[acl.Resource]string{acl.TheCluster: "c", acl.Group.Named("g"): "g", acl.Topic.Named("t"): "t", acl.Topic.Named("hidden"): "h"}
	// A small letter is Describe, and a capital DescribeConfigs.
	for needs, e := range map[string]history.Event{
		"c":  {Kind: history.Crashed},
		"t":  {Kind: history.LeadersChanged, Topics: both},
		"ct": {Kind: history.Unasked, Topics: both},
		"g":  {Kind: history.Rebalanced, Group: "g"},
		"gt": {Kind: history.OffsetsReset, Group: "g", Topics: both},
		"cC": {Kind: history.SettingsChanged, Settings: settings},
		"gG": {Kind: history.SettingsChanged, Settings: settings, Group: "g"},
		"tT": {Kind: history.SettingsChanged, Settings: settings, Topics: both[:1]},
	} {
		with := func(rights string) (history.Event, bool) {
			return visiblePart(e, func(op acl.Operation, res acl.Resource) bool {
				if op == acl.DescribeConfigs {
					return strings.Contains(rights, strings.ToUpper(letters[res]))
				}
				return strings.Contains(rights, letters[res])
			})
		}
		if part, ok := with(needs); !ok || len(part.Topics) > 1 {
			t.Errorf("%s shows %+v of %+v", needs, part, e)
		}
		for _, right := range needs {
			if _, ok := with(strings.ReplaceAll("cgtCGT", string(right), "")); ok {
				t.Errorf("%+v is shown without %c", e, right)
			}
		}
	}
}
