package mirror

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
)

func TestAMirrorThatARestoreHasStoppedBlamesNoLeader(t *testing.T) {
	why, fix := explainLink(mirroring.Report{Link: mirroring.LinkBlocked, Detail: "restore.hold is set"})
	if strings.Contains(why, "leader") || !strings.Contains(fix, "config unset --cluster restore.hold") {
		t.Errorf("it says %q and %q", why, fix)
	}
}
