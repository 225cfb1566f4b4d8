package slips

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

var (
	cellsFlag = flag.String("cells", "", "run the cells whose names match this regular expression, in place of a sample")
	listCells = flag.Bool("list-cells", false, "print the names of the cells, and run none")
	workers   = flag.Int("workers", 6, "how many cells run side by side")
	patience  = flag.Duration("patience", 90*time.Second, "how long a cell waits for a condition")
	fullLogs  = flag.Bool("full-logs", false, "print all that the nodes of a failed cell have logged")
)

// sampleSize is how many cells run without -cells. Those of restore points are few, and have a sample of their own.
const sampleSize, pointSampleSize = 30, 8

// cell is one row of the table. It has either a slip of a kind of file, or a wrong run. A chore is a slip of all of node 1.
type cell struct {
	template *template
	slip     *fileSlip
	kind     string
	// candidates has, for each directory with the kind, the files of which the slip takes the first that it can.
	candidates       [][]string
	wrong            *wrongRun
	afterFailedStart bool
}

func (c cell) String() string {
	start := "at-once"
	if c.afterFailedStart {
		start = "after-failed-start"
	}
	if c.wrong != nil {
		return strings.Join([]string{c.template.where, "wrong", c.wrong.name, start}, "/")
	}
	return strings.Join([]string{c.template.where, c.slip.name, c.kind, start}, "/")
}

// cellOfNodeOne is for a slip that chooses its files itself.
func cellOfNodeOne(tpl *template, slip fileSlip, kind string) cell {
	return cell{template: tpl, slip: &slip, kind: kind, candidates: [][]string{{nodeOneHome}}}
}

func (c cell) hasSlip(name string) bool { return c.slip != nil && c.slip.name == name }

// applySlip returns the files of the template after the slip, and the paths that it has changed.
func (c cell) applySlip() (files tree, changed []string) {
	files = maps.Clone(c.template.files)
	for _, names := range c.candidates {
		for _, name := range names {
			if paths := c.slip.apply(files, name, c.template); len(paths) > 0 {
				changed = append(changed, paths...)
				break
			}
		}
	}
	return files, changed
}

func cellsOfKinds(tpl *template, kinds map[string][][]string, slips []fileSlip) (cells []cell) {
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		for i := range slips {
			c := cell{template: tpl, slip: &slips[i], kind: kind, candidates: kinds[kind]}
			if _, changed := c.applySlip(); len(changed) > 0 {
				cells = append(cells, c)
			}
		}
	}
	return cells
}

func cellsOf(tpl *template) []cell {
	if tpl.history != nil {
		return pointCells(tpl)
	}
	kinds := tpl.files.kinds()
	if tpl.stopped != nil {
		for kind := range tpl.stopped.kinds() {
			delete(kinds, kind)
		}
	}
	cells := cellsOfKinds(tpl, kinds, fileSlips)
	if tpl.stopped == nil {
		cells = append(cells, choreCells(tpl)...)
	}
	if tpl.stopped == nil && tpl.size > 1 {
		cells = slices.Concat(cells, pairCells(tpl), lateDiskCells(tpl))
	}
	for i := range wrongRuns {
		if tpl.stopped == nil {
			cells = append(cells, cell{template: tpl, wrong: &wrongRuns[i]})
		}
	}
	for _, c := range slices.Clone(cells) {
		c.afterFailedStart = true
		cells = append(cells, c)
	}
	return cells
}

// choose returns the cells that the flags ask for, in an order that the seed gives. A cell's place depends only on its
// name, so a new kind of file changes little in the sample.
func choose(t *testing.T, table []cell, seed uint64) []cell {
	places := map[string]string{}
	for _, c := range table {
		places[c.String()] = fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, seed, c)))
	}
	chosen := slices.SortedFunc(slices.Values(table), func(a, b cell) int { return cmp.Compare(places[a.String()], places[b.String()]) })
	if *cellsFlag == "" {
		ofNodes := slices.DeleteFunc(slices.Clone(chosen), func(c cell) bool { return c.template.history != nil })
		ofPoints := slices.DeleteFunc(chosen, func(c cell) bool { return c.template.history == nil })
		return slices.Concat(ofNodes[:sampleSize], ofPoints[:pointSampleSize])
	}
	wanted, err := regexp.Compile(*cellsFlag)
	if err != nil {
		t.Fatalf("-cells: %v", err)
	}
	chosen = slices.DeleteFunc(chosen, func(c cell) bool { return !wanted.MatchString(c.String()) })
	if len(chosen) == 0 {
		t.Fatalf("no cell matches %q; -list-cells prints their names", *cellsFlag)
	}
	return chosen
}

// makeTable builds the templates. It leaves out those of which -cells cannot mean a cell.
func makeTable(t *testing.T, program, sourcesDir string, seed uint64) (table []cell) {
	sizes, withPoints := []int{1, 3}, true
	switch where, _, _ := strings.Cut(*cellsFlag, "/"); {
	case strings.Contains(*cellsFlag, "|^"):
	case where == "^"+single:
		sizes, withPoints = []int{1}, false
	case where == "^"+follower || where == "^"+leader:
		sizes, withPoints = []int{3}, false
	case where == "^"+backup || where == "^"+restoring || where == "^("+backup+"|"+restoring+")":
		sizes = nil
	}
	var templates []*template
	for _, size := range sizes {
		templates = append(templates, newBuilder(t, program, sourcesDir, fmt.Sprint("source-", size), size).build()...)
	}
	if withPoints {
		templates = append(templates, newBuilder(t, program, sourcesDir, "source-"+backup, 1).buildPoints()...)
	}
	for _, tpl := range templates {
		tpl.seed = seed
		table = append(table, cellsOf(tpl)...)
	}
	return table
}

func TestOneSlipCostsNoRecord(t *testing.T) {
	program := testkit.Binary(t)
	// Hundreds of nodes start, and each lives for a moment. These two save a good part of their work.
	t.Setenv("GOMAXPROCS", "1")
	t.Setenv("GOGC", "400")
	sourcesDir := t.TempDir()
	seed := testkit.Seed(t)
	table := makeTable(t, program, sourcesDir, seed)
	if *listCells {
		for _, c := range table {
			fmt.Println(c)
		}
		return
	}
	chosen := choose(t, table, seed)
	clockAheadProgram := filepath.Join(t.TempDir(), "tidemark")
	if err := writeWithClockAhead(program, clockAheadProgram); errors.Is(err, errOtherPlatform) {
		testkit.LeftOut(t, "a node with a wrong clock", "run the test on Linux on amd64")
		chosen = slices.DeleteFunc(chosen, func(c cell) bool { return c.wrong != nil && c.wrong.clockAhead })
	} else if err != nil {
		t.Fatal(err)
	}

	waiting := make(chan cell, len(chosen))
	for _, c := range chosen {
		waiting <- c
	}
	close(waiting)
	var mu sync.Mutex
	counts := map[string]int{}
	var running sync.WaitGroup
	for range min(*workers, len(chosen)) {
		sites := map[int]*site{}
		for _, size := range []int{1, 3} {
			var err error
			if sites[size], err = newSite(t.TempDir(), program, sourcesDir, size); err != nil {
				t.Fatal(err)
			}
		}
		running.Go(func() {
			for c := range waiting {
				outcome := playAndReport(t, &run{cell: c, site: sites[c.template.size], clockAheadProgram: clockAheadProgram})
				mu.Lock()
				counts[outcome]++
				mu.Unlock()
			}
		})
	}
	running.Wait()
	t.Logf("checked: %d of the table's %d cells: %d served, %d refused and restored, %d with a reported loss, %d failed",
		len(chosen), len(table), counts[served], counts[refused], counts[lost], counts[failed])
}

// worthShowing matches complaints, and the last words of a node.
var worthShowing = regexp.MustCompile(`WARN|ERROR|: tidemark: |: fix: |panic`)

func playAndReport(t *testing.T, r *run) string {
	const maxLines, maxAttempts = 60, 3
	begin := time.Now()
	outcome, err := r.play()
	for attempt := 1; errors.Is(err, errLeadersChanged) && attempt < maxAttempts; attempt++ {
		r = &run{cell: r.cell, site: r.site, clockAheadProgram: r.clockAheadProgram}
		outcome, err = r.play()
	}
	t.Logf("%-7s %s (%.1f s)", outcome, r.cell, time.Since(begin).Seconds())
	if err == nil {
		return outcome
	}
	lines := r.site.logLines()
	if !*fullLogs {
		lines = slices.DeleteFunc(lines, func(line string) bool { return !worthShowing.MatchString(line) })
		lines = lines[:min(len(lines), maxLines)]
	}
	t.Errorf("%s\n%v\nthe slip changed: %s\nto run this cell: TESTKIT_SEED=%d go test ./test/slips -full-logs -cells '^%s$'\n%s", r.cell, err,
		strings.Join(r.changed, " "), r.template.seed, regexp.QuoteMeta(r.cell.String()), strings.ReplaceAll(strings.Join(lines, "\n"), r.site.root, ""))
	return outcome
}
