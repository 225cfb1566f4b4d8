package tidy

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/backupreport"
	"github.com/tidemark-io/tidemark/internal/extension/history"
	"github.com/tidemark-io/tidemark/internal/extension/lineage"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
)

const configPackage = module + "/internal/node/config"

// TestSettingsInForceAreRead: a setting is in force if and only if code uses it. Its row
// names the fields that get its value, and code must use one of them. A setting without a
// field must be looked up by its name.
func TestSettingsInForceAreRead(t *testing.T) {
	read := settingsRead(t)
	for _, k := range slices.Concat(config.Topic(), config.Group(), config.Broker()) {
		switch {
		case k.InForce && !read[k.Name]:
			t.Errorf("nothing reads the %s setting %s: obey it, or give the reason in its row in internal/node/config", k.Scope, k.Name)
		case !k.InForce && read[k.Name]:
			t.Errorf("the row of the %s setting %s says that it %s, but code reads it", k.Scope, k.Name, k.NotInForce)
		}
	}
}

// settingsRead returns the settings that a node reads, with the services that cmd gives it.
func settingsRead(t *testing.T) map[string]bool {
	_, files := loadAll(t)
	c := &checker{files: map[string][]*file{}, done: map[string]*types.Package{}, read: map[string]bool{}, used: map[types.Object]bool{}}
	for _, f := range files {
		if !f.test && sideOf(f.dir) != tools {
			c.files[path.Join(module, f.dir)] = append(c.files[path.Join(module, f.dir)], f)
		}
	}
	if _, err := c.Import(module + "/cmd/tidemark"); err != nil {
		t.Fatal(err)
	}
	c.read[lineage.Setting] = slices.ContainsFunc(files, readsLineage)
	c.read[backupreport.OwnerSetting] = slices.ContainsFunc(files, readsFromMetadata("backupreport.OwnerSetting"))
	c.read[history.AcknowledgedSetting] = slices.ContainsFunc(files, readsFromMetadata("history.AcknowledgedSetting"))
	for _, key := range tlsconf.ServerKeys {
		c.read[key] = true
	}
	for _, k := range slices.Concat(config.Topic(), config.Group(), config.Broker()) { // the last fall back on each other
		c.read[k.Name] = c.read[k.Name] || slices.ContainsFunc(k.Fields(), func(f string) bool { return c.used[c.field(k.Scope, f)] })
		for _, other := range append(k.Synonyms, k.Low, k.High) { // where its value comes from, and its limits
			c.read[other] = c.read[other] || c.read[k.Name]
		}
	}
	return c.read
}

// readsLineage reports whether a file of the tools looks up the lineage of a topic. Nodes only store that setting.
func readsLineage(f *file) (found bool) {
	if f.test || sideOf(f.dir) != tools {
		return false
	}
	ast.Inspect(f.tree, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		found = found || ok && types.ExprString(call.Fun) == "lineage.Parse"
		return !found
	})
	return found
}

// readsFromMetadata finds a file that looks up a setting which counts only if the metadata has it.
func readsFromMetadata(constant string) func(*file) bool {
	return func(f *file) (found bool) {
		ast.Inspect(f.tree, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			found = found || ok && types.ExprString(call) == `im.Configs.Value(image.ResourceBroker, "", `+constant+")"
			return !found
		})
		return found && !f.test
	}
}

// checker finds out which settings code reads. It knows the types of this module only:
// other packages count as empty, and errors are ignored.
type checker struct {
	files map[string][]*file
	done  map[string]*types.Package
	read  map[string]bool       // settings that are looked up by name
	used  map[types.Object]bool // fields that code selects
}

// field returns the field that a setting goes to.
func (c *checker) field(scope config.Scope, path string) types.Object {
	field := c.done[configPackage].Scope().Lookup("Sections")
	if scope == config.ScopeTopic {
		field = c.done[configPackage].Scope().Lookup("TopicConfig")
	}
	for name := range strings.SplitSeq(path, ".") {
		field, _, _ = types.LookupFieldOrMethod(field.Type(), true, field.Pkg(), name)
	}
	return field
}

// atomicPointer is as much of sync/atomic as it takes to see what configurations that
// are kept behind such a pointer are used for.
const atomicPointer = `package atomic
type Pointer[T any] struct{}
func (*Pointer[T]) Load() *T { return nil }`

// Import implements types.Importer.
func (c *checker) Import(name string) (*types.Package, error) {
	if p := c.done[name]; p != nil {
		return p, nil
	}
	fset, trees := token.NewFileSet(), []*ast.File(nil)
	if name == "sync/atomic" {
		tree, err := parser.ParseFile(fset, "", atomicPointer, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		trees = append(trees, tree)
	}
	for _, f := range c.files[name] {
		fset, trees = f.fset, append(trees, f.tree)
	}
	info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
	conf := types.Config{Importer: c, Error: func(error) {}}
	p, _ := conf.Check(name, fset, trees, info)
	p.MarkComplete()
	c.done[name] = p
	for _, f := range c.files[name] {
		// What tells whether a value is right does not obey it.
		if base := path.Base(f.path); name != configPackage || base != "together.go" && base != "validate.go" {
			ast.Inspect(f.tree, func(n ast.Node) bool { c.visit(n, info); return true })
		}
	}
	return p, nil
}

// visit notes which fields and settings a piece of code reads.
func (c *checker) visit(n ast.Node, info *types.Info) {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		if s := info.Selections[n]; s != nil {
			c.used[s.Obj()] = true
		}
	case *ast.CallExpr:
		if key := lookedUp(n, info); key != "" {
			c.read[key] = true
		}
	}
}

// lookedUp is the key that a call of a method of config.Resolved asks for.
func lookedUp(call *ast.CallExpr, info *types.Info) string {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) != 1 || info.Selections[method] == nil || !strings.HasSuffix(info.Selections[method].Recv().String(), "config.Resolved") {
		return ""
	}
	lit, ok := call.Args[0].(*ast.BasicLit)
	if !ok {
		return ""
	}
	key, _ := strconv.Unquote(lit.Value)
	return key
}
