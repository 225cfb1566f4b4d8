package suite

import (
	"strings"
	"testing"
)

func TestARunFailsIfNATSDoesNotBuild(t *testing.T) {
	r := testRun(Options{Root: t.TempDir(), Dir: t.TempDir()})
	if n := r.buildNATS(); n != nil || len(r.Out.Failed) != 1 || !strings.Contains(r.Out.Failed[0], "NATS") {
		t.Errorf("got the programs %v and the failures %q", n, r.Out.Failed)
	}
}
