package mirror

import (
	"os"
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestAMirrorOfARestoredSourceGoesOnOnlyIfNothingWasLost(t *testing.T) {
	t.Parallel()
	url := "file://" + t.TempDir()
	s := newSite(t, rig.Spec{Settings: []string{"remote.log.storage.url=" + url, "backup.enable=true"}}, rig.Spec{})
	for _, topic := range []string{"cut", "whole"} {
		s.old.CreateTopic(topic, 1)
		s.send(s.old, topic, "a", "b")
	}
	s.run(".*")
	point := regexp.MustCompile(`cluster (\S+) has a restore point of (\S+)`).FindStringSubmatch(s.untilCode(0, "backup now --context old").out)
	s.send(s.old, "cut", "after the point")
	s.awaitFollowing("cut", "whole")
	s.awaitEnd(s.fresh, "cut", 3)
	s.awaitEnd(s.fresh, "whole", 2)

	s.old.Kill(1)
	source := s.old.Nodes[0]
	s.must(os.RemoveAll(source.Dir))
	s.tm("backup restore %s --at %s --config %s --yes", point[1], point[2], source.Node.Config()).wants(0)
	s.old.Up(1)
	s.must(s.old.Client(testkit.Superuser).ProduceSync(t.Context(), &kgo.Record{Topic: "whole"}).FirstErr())
	s.awaitEnd(s.fresh, "whole", 3)
	s.until("cut/0: AHEAD 1", "mirror status old")

	s.untilCode(0, "backup now --context old")
	s.tm("backup list %s", url).wants(0, "Z .* "+point[1]+" at "+point[2])
}
