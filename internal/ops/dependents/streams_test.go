package dependents

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestOnlyTheSubtopologyThatReadsATopicIsTiedToIt(t *testing.T) {
	topology := []cluster.Subtopology{
		{Sources: []string{"clicks"}, RepartitionSinks: []string{"by-page"}},
		{RepartitionSources: []string{"by-page"}, Changelogs: []string{"totals"}},
		{Sources: []string{"taps"}},
	}
	for topic, want := range map[string]int{"clicks": 1, "by-page": 1, "totals": 1, "taps": 0, "other": 0} {
		set := Set{Topic: topic}
		if app, uses := fromTopology("count", topology, topic); uses {
			set.Applications = []Application{app}
		}
		if broken := Broken(set.OfGrowth()); len(broken) != want {
			t.Errorf("more partitions of %s break %q", topic, broken)
		}
	}
}

func TestAnInternalTopicBelongsToTheApplicationThatNamedIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		names := rapid.SliceOfN(rapid.StringMatching(`[ab](-[ab]){0,2}`), 1, 6).Draw(t, "groups")
		var f finder
		for _, name := range names {
			f.groups = append(f.groups, cluster.Group{Name: name})
		}
		for _, name := range names {
			if got := f.ownerOf(name + "-totals-changelog"); got != name {
				t.Fatalf("the changelog of %s belongs to %q", name, got)
			}
			if got := f.ownerOf(name + "-totals"); got != "" {
				t.Fatalf("a plain topic belongs to %s", got)
			}
		}
	})
}

func TestARunningPlainConsumerIsNoStreamsApplication(t *testing.T) {
	for assignor, want := range map[string]bool{"range": false, streamsAssignor: true} {
		g := cluster.Group{Description: cluster.Description{Type: cluster.Classic, Assignor: assignor, Members: make([]cluster.Member, 1)}}
		if mayBeStreams(&g) != want {
			t.Errorf("the assignor %s: %v", assignor, !want)
		}
	}
}
