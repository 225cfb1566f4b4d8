package tidy

import (
	"go/ast"
	"path"
	"strings"
)

// references is a call graph of the tests and the test kit. A node is "DIR.Name" for a function or a variable, and
// "DIR..Name" for all methods of that name in a package. DIR is the import path of a library. The graph has no type
// information, so it may have an edge too many.
type references map[string][]string // by the node that is referred to

func referencesOf(files []*file) references {
	refs := references{}
	for _, f := range files {
		if !f.test && !within(f.dir, "internal/testkit") {
			continue
		}
		imported := importsByName(f)
		for name, pieces := range declarations(f) {
			for _, code := range pieces {
				for _, target := range namesIn(code, f.dir, imported) {
					refs[target] = append(refs[target], f.dir+"."+name)
				}
			}
		}
	}
	return refs
}

// reaching returns the nodes that refer to one of the targets, directly or not.
func (refs references) reaching(targets []string) map[string]bool {
	found := map[string]bool{}
	var visit func([]string)
	visit = func(nodes []string) {
		for _, node := range nodes {
			if !found[node] {
				found[node] = true
				visit(refs[node])
			}
		}
	}
	visit(targets)
	return found
}

func importsByName(f *file) map[string]string {
	dirs := map[string]string{}
	for i, imported := range f.imports() {
		name := path.Base(imported)
		if alias := f.tree.Imports[i].Name; alias != nil {
			name = alias.Name
		}
		dirs[name] = strings.TrimPrefix(imported, module+"/")
	}
	return dirs
}

// declarations returns the code of a file's functions, methods and variables. The name of a method starts with a dot.
func declarations(f *file) map[string][]ast.Node {
	code := map[string][]ast.Node{}
	ast.Inspect(f.tree, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			name := n.Name.Name
			if n.Recv != nil {
				name = "." + name
			}
			// The kit's methods have names as common as Start, and a test gets their receivers from its functions.
			if n.Body != nil && (f.test || n.Recv == nil) {
				code[name] = append(code[name], n.Body)
			}
			return false
		case *ast.ValueSpec:
			for _, name := range n.Names {
				for _, value := range n.Values {
					code[name.Name] = append(code[name.Name], value)
				}
			}
			return false
		}
		return true
	})
	delete(code, "_")
	return code
}

// namesIn returns the nodes that a piece of code in dir refers to.
func namesIn(code ast.Node, dir string, imported map[string]string) (nodes []string) {
	ast.Inspect(code, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			nodes = append(nodes, dir+"."+n.Name)
		case *ast.SelectorExpr:
			if pkg, ok := n.X.(*ast.Ident); ok && imported[pkg.Name] != "" {
				nodes = append(nodes, imported[pkg.Name]+"."+n.Sel.Name)
				return false
			}
			nodes = append(nodes, dir+".."+n.Sel.Name)
			nodes = append(nodes, namesIn(n.X, dir, imported)...)
			return false
		}
		return true
	})
	return nodes
}
