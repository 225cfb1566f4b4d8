package tidy

import (
	"go/ast"
	"maps"
	"slices"
	"strings"
)

// concurrentLibraries run their caller's code, or a whole server, on goroutines of their own.
var concurrentLibraries = []string{
	"github.com/twmb/franz-go/pkg/kfake", "net/http", "net/http/httptest", "database/sql",
	"github.com/rogpeppe/go-internal/testscript", module + "/consumer", module + "/internal/testkit/rig",
	module + "/tidemarktest", module + "/internal/testkit/registrytest",
}

// Sequential returns the directories of the packages whose tests have nothing that could race. The race detector
// would only make their property tests several times slower.
func Sequential() ([]string, error) {
	base, err := root()
	if err != nil {
		return nil, err
	}
	files, err := load(base)
	if err != nil {
		return nil, err
	}
	return sequential(files), nil
}

func sequential(files []*file) []string {
	code := map[string][]*file{}
	for _, f := range files {
		if !f.test {
			code[f.dir] = append(code[f.dir], f)
		}
	}
	tested := map[string]bool{}
	for _, f := range files {
		if f.test && !within(f.dir, "test") && f.dir != "internal/tidy" {
			tested[f.dir] = true
		}
	}
	for _, f := range files {
		if tested[f.dir] && concurrent(f, code) {
			delete(tested, f.dir)
		}
	}
	return slices.Sorted(maps.Keys(tested))
}

// concurrent reports whether a file starts a goroutine, or uses a library or an engine of a node that does.
func concurrent(f *file, code map[string][]*file) bool {
	if startsGoroutines(f) {
		return true
	}
	if layerOf(f.dir) <= core {
		return false // a client or a server that its tests compare with never calls it
	}
	if startsClientOrServer(f) {
		return true
	}
	for _, imp := range f.imports() {
		if slices.Contains(concurrentLibraries, imp) {
			return true
		}
		dir := strings.TrimPrefix(imp, module+"/")
		if dir == f.dir || sideOf(dir) != node || layerOf(dir) <= core {
			continue
		}
		if slices.ContainsFunc(code[dir], func(g *file) bool { return concurrent(g, code) }) {
			return true
		}
	}
	return false
}

func startsGoroutines(f *file) bool {
	for n := range ast.Preorder(f.tree) {
		switch n := n.(type) {
		case *ast.GoStmt:
			return true
		case *ast.SelectorExpr:
			if slices.Contains([]string{"Go", "Parallel", "AfterFunc"}, n.Sel.Name) {
				return true
			}
		}
	}
	return false
}

func startsClientOrServer(f *file) bool {
	return strings.Contains(f.text, ".NewClient(") || strings.Contains(f.text, "testkit.Start")
}
