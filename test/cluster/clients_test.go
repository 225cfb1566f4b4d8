package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestClientsKeepTheirRecords runs a producer and a consumer of each library, side by side. After each event all must
// go on in every partition, and must have read what was acknowledged.
func TestClientsKeepTheirRecords(t *testing.T) {
	testkit.NeedMoreThanGo(t)
	t.Parallel()
	c := newCluster(t, layout{combined: true, settings: "group.initial.rebalance.delay.ms=0"})
	apps := c.startClientApps()
	c.count("the start", apps)

	killed := c.controller() // like each node, it also leads partitions of every topic
	killed.Kill()
	c.count("a kill", apps)
	c.start(killed)
	c.awaitInSync()

	for _, n := range c.nodes {
		n.Restart()
		c.awaitInSync()
		c.count(fmt.Sprint("the restart of node ", n.id), apps) // else a client that backs off would miss the next
	}

	c.kit.Nodes.Restart()
	c.count("a restart of all nodes", apps)

	for _, app := range apps {
		t.Logf("%s: %s", app.name, app.ledger.summary())
	}
}

// count waits until each client has read past all that is acknowledged by now, and checks its ledger up to there.
func (c *cluster) count(event string, apps []*clientApp) {
	c.t.Helper()
	marks := make([]int, len(apps))
	for i, app := range apps {
		marks[i] = app.ledger.highestNumber()
	}
	c.await("the clients after "+event, func(context.Context) error {
		var behind []error
		for i, app := range apps {
			if app.ended.Load() {
				c.t.Fatalf("%s has ended after %s", app.name, event)
			}
			if partitions := app.ledger.notPast(marks[i]); len(partitions) > 0 {
				behind = append(behind, fmt.Errorf("%s has read nothing after %d in partitions %v", app.name, marks[i], partitions))
			}
		}
		return errors.Join(behind...)
	})
	for i, app := range apps {
		if err := app.ledger.check(marks[i]); err != nil {
			c.t.Errorf("%s, after %s: %v", app.name, event, err)
		}
	}
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// clientRow finds the first two cells of a row in the manual's table.
var clientRow = regexp.MustCompile(`(?m)^\| (.+?) \| (.+?) \|`)

func TestTheManualListsTheClientsThatAreCounted(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(testkit.Root(), "docs", "reference", "compatibility.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## Tested clients\n")
	section, _, _ = strings.Cut(section, "\n#")
	_, rows, _ := strings.Cut(section, "---|\n")
	listed, counted := map[string]delivery{}, map[string]delivery{}
	for _, cells := range clientRow.FindAllStringSubmatch(rows, -1) {
		listed[cells[1]] = delivery(cells[2])
	}
	for _, lib := range libraries {
		counted[lib.name] = lib.writes
	}
	if diff := cmp.Diff(counted, listed); diff != "" {
		t.Errorf("the tested clients (-counted, +listed in the manual):\n%s", diff)
	}
}
