package cluster

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
)

func TestDisksAreAllRightOnlyIfAllWereSeen(t *testing.T) {
	for name, c := range map[string]struct {
		d        description
		allRight bool
	}{
		"all seen":        {description{Health: &health{}}, true},
		"a fenced broker": {description{Health: &health{}, Fenced: []cluster.Broker{{ID: 2}}}, false},
		"a silent broker": {description{Health: &health{gaps: cover.Gaps{{What: "broker 2"}}}}, false},
	} {
		var out strings.Builder
		if showHealth(&app.App{Out: &out}, &c.d); strings.Contains(out.String(), "have space") != c.allRight {
			t.Errorf("%s: %s", name, &out)
		}
	}
}
