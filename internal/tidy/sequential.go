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
	search := goroutineSearch{code: map[string][]*file{}, found: map[string]bool{}}
	for _, f := range files {
		if !f.test {
			search.code[f.dir] = append(search.code[f.dir], f)
		}
	}
	tested := map[string]bool{}
	for _, f := range files {
		if f.test && !within(f.dir, "test") && f.dir != "internal/tidy" {
			tested[f.dir] = true
		}
	}
	for _, f := range files {
		if tested[f.dir] && search.concurrent(f) {
			delete(tested, f.dir)
		}
	}
	return slices.Sorted(maps.Keys(tested))
}

// goroutineSearch follows imports, and looks at each package once.
type goroutineSearch struct {
	code  map[string][]*file // by directory, without tests
	found map[string]bool    // by directory, whether its code is concurrent
}

func (s goroutineSearch) concurrentPackage(dir string) bool {
	isConcurrent, known := s.found[dir]
	if !known {
		isConcurrent = slices.ContainsFunc(s.code[dir], s.concurrent)
		s.found[dir] = isConcurrent
	}
	return isConcurrent
}

// concurrent reports whether a file starts a goroutine, or uses a library or an engine of a node that does.
func (s goroutineSearch) concurrent(f *file) bool {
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
		if s.concurrentPackage(dir) {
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
