package staged

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// lacking returns what a row needs and does not have.
func lacking(r Rules) (missing []string) {
	need := func(has bool, what string) {
		if !has {
			missing = append(missing, what)
		}
	}
	ofTopic := r.Subject == OfTopic
	switches := r.step(Switch).name != ""
	need(r.Summary != "", "a summary")
	need(r.Subject != 0, "a subject")
	need(len(r.steps) > 0, "steps")
	need(r.undo != nil, "what can be taken back")
	crosses := r.Direction != 0
	acts := switches && !crosses
	need(acts == (r.Switch != "") && acts == (r.ready != nil), "an action and a last look, just if it has a switch")
	need(ofTopic || r.Moves() && r.title != nil && r.purpose != "", "moves, a title and a purpose")
	need(!r.Moves() || r.moves.goal != nil, "a goal")
	need(r.Moves() == slices.Contains(r.Flags, "rate"), "the flags of moves, just if it has moves")
	need((len(r.settings) > 0) == slices.Contains(r.Flags, "set"), "settings, just if it has --set")
	need(!ofTopic || r.step(Reconcile).name != "", "the step reconcile, which releases an outbox")
	names := map[Name]bool{}
	for _, s := range r.steps {
		need(s.name != "" && !names[s.name], "a name of its own for each step")
		need((ofTopic && !crosses) == (s.judge != nil), "a judge for "+string(s.name)+", just if it is of a topic")
		need(crosses == (s.handover != nil), "a handoverStep for "+string(s.name)+", just if it hands topics over")
		need((!ofTopic || r.Moves() && s.name == Switch) == (s.move != nil), "steering for "+string(s.name)+", just if it moves")
		names[s.name] = true
	}
	return missing
}

func TestEveryKindHasACompleteRow(t *testing.T) {
	for _, row := range table() {
		if missing := lacking(row); len(missing) > 0 {
			t.Errorf("%s lacks %q", row.Kind, missing)
		}
	}
	if missing := lacking(Rules{Subject: OfTopic, steps: []step{{name: Switch}}}); len(missing) != 5 {
		t.Errorf("a row with nothing but a step lacks only %q", missing)
	}
}

// A journal is replayed by the steps of its kind, so these must never change.
func TestTheStepsAreThoseOfStoredJournals(t *testing.T) {
	for kind, want := range map[Kind]string{
		"partitions":       "[stop drain switch reconcile]",
		"dual-publish":     "[publish stop drain reconcile]",
		"retention":        "[check switch reconcile]",
		"isr":              "[check switch reconcile]",
		"replicas":         "[check switch reconcile]",
		"unclean-election": "[check switch reconcile]",
		"cutover":          "[stop drain switch reconcile]",
		"rollback":         "[stop drain switch reconcile]",
		"balance":          "[check move leaders]",
		"remove-node":      "[check cordon move vote shutdown unregister]",
		"grow":             "[check internal move min-isr leaders]",
	} {
		if got := fmt.Sprint(Steps(kind)); got != want {
			t.Errorf("%s has the steps %s", kind, got)
		}
	}
}

// sources parses the files that match some patterns, except tests.
func sources(t *testing.T, patterns ...string) map[string]*ast.File {
	t.Helper()
	files := map[string]*ast.File{}
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(pattern)
		if len(paths) == 0 {
			t.Fatalf("there is no %s", pattern)
		}
		for _, path := range paths {
			tree, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(path, "_test.go") {
				files[path] = tree
			}
		}
	}
	return files
}

func TestOnlyTheFileOfAKindAsksForIt(t *testing.T) {
	files := sources(t, "*.go", "../*.go", "../../../cli/change/*.go")
	homes := map[string]string{} // the file of each constant of the type Kind
	for path, tree := range files {
		ast.Inspect(tree, func(n ast.Node) bool {
			if spec, ok := n.(*ast.ValueSpec); ok && fmt.Sprint(spec.Type) == "Kind" {
				homes[spec.Names[0].Name] = path
			}
			return true
		})
	}
	if len(homes) != len(table()) {
		t.Errorf("the table has %v, and the constants are %v", Kinds(), homes)
	}
	for path, tree := range files {
		ast.Inspect(tree, func(n ast.Node) bool {
			var asked []ast.Expr
			switch n := n.(type) {
			case *ast.SelectorExpr:
				if fmt.Sprint(n.X) == "staged" {
					asked = []ast.Expr{n.Sel}
				}
			case *ast.BinaryExpr:
				asked = []ast.Expr{n.X, n.Y}
			case *ast.CaseClause:
				asked = n.List
			}
			for _, e := range asked {
				if id, ok := e.(*ast.Ident); ok && homes[id.Name] != "" && homes[id.Name] != path {
					t.Errorf("%s asks for the kind %s: add what sets it apart to Rules", path, id.Name)
				}
			}
			return true
		})
	}
}

func TestWhatCanBeTakenBackFollowsTheState(t *testing.T) {
	final := State{Switched: true, Handed: HandoverState{Final: true}}
	for _, c := range []struct {
		kind       Kind
		state      State
		now, later string // the first words
	}{
		{Partitions, State{}, "everything", "nothing"},
		{Partitions, State{Switched: true}, "nothing", ""},
		{Cutover, State{}, "everything", "nothing"},
		{Cutover, State{Switched: true}, "the move", "nothing"},
		{Cutover, final, "nothing", ""},
		{Rollback, final, "nothing", ""},
		{Balance, State{}, "everything", ""},
	} {
		p := &Plan{Kind: c.kind}
		now, later := p.Undo(&c.state), p.UndoAfterSwitch(&c.state)
		if !strings.HasPrefix(now, c.now) || !strings.HasPrefix(later, c.later) || (later == "") != (c.later == "") {
			t.Errorf("%s, switched %t: now %q, and after the switch %q", c.kind, c.state.Switched, now, later)
		}
	}
}
