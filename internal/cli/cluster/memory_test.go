package cluster

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func TestABrokerThatIsShortOfMemoryIsAProblem(t *testing.T) {
	d := description{Shortages: []cluster.MemoryShortage{{Broker: 2}}}
	if got := d.problems(0); len(got) != 1 || !strings.HasPrefix(got[0], "broker 2 is short of memory") {
		t.Errorf("the problems are %q", got)
	}
}
