package tidy

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"strings"
	"testing"
)

func TestCommandsLeaveRequestsToOpsAndTagsToFindTag(t *testing.T) {
	_, files := loadAll(t)
	for _, f := range files {
		for _, problem := range checkRequests(f) {
			t.Error(problem)
		}
	}
}

func TestTheCheckOfRequestsFindsEachWayAround(t *testing.T) {
	for _, c := range []struct {
		dir, code string
		refused   bool
	}{
		{"internal/cli/topic", "kadm.NewClient(from.Client())", true},
		{"internal/cli/topic", "kmsg.NewPtrMetadataRequest()", true},
		{"internal/cli/app", "_ = &kmsg.MetadataRequest{}", true},
		{"internal/cli/topic", "question().RequestWith(ctx, from)", true},
		{"internal/cli/topic", "a.Request(ctx); _ = kmsg.ConfigResourceTypeTopic; _ = kadm.ListedOffsets{}", false},
		{"internal/cli/app/dial", "kmsg.NewPtrMetadataRequest()", false},
		{"internal/cli/bench", "kadm.NewClient(cl)", false},
		{"internal/ops/cluster", "kmsg.NewPtrMetadataRequest()", false},
		{"internal/ops/cluster", "resp.UnknownTags.Each(look)", true},
		{"internal/node/wire", "tags.Each(look)", true},
		{"internal/protocol/apis", "tags.Each(look)", false},
	} {
		fset := token.NewFileSet()
		tree, err := parser.ParseFile(fset, "", "package p\nfunc f() {"+c.code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := checkRequests(&file{dir: c.dir, fset: fset, tree: tree}); (len(got) > 0) != c.refused {
			t.Errorf("%s in %s: %q", c.code, c.dir, got)
		}
	}
}

// checkRequests finds commands that build a request themselves, and so go around what cluster.Reader knows of silent
// brokers and gaps. It also finds code that searches tagged fields by hand.
func checkRequests(f *file) (problems []string) {
	if f.test || sideOf(f.dir) == forTests {
		return nil
	}
	// dial makes the first contact, before there is a Reader. The requests of bench are what it measures.
	command := within(f.dir, "internal/cli") &&
		!within(f.dir, "internal/cli/app/dial") && !within(f.dir, "internal/cli/bench")
	for n := range ast.Preorder(f.tree) {
		s, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		var advice string
		switch {
		case command && makesRequest(s):
			advice = "a command makes no request itself; put that into internal/ops, and call it with App.Reader"
		case searchesTags(s) && f.dir != "internal/protocol/apis":
			advice = "find a tagged field with apis.FindTag"
		default:
			continue
		}
		problems = append(problems, fmt.Sprintf("%s:%d: %s", f.path, f.line(s), advice))
	}
	return problems
}

func makesRequest(s *ast.SelectorExpr) bool {
	name := s.Sel.Name
	return name == "RequestWith" || isSelector(s, "kadm", "NewClient") || isSelector(s, "kadm", "NewOptClient") ||
		isSelector(s, "kmsg", name) && strings.HasSuffix(name, "Request")
}

func searchesTags(s *ast.SelectorExpr) bool {
	field, ok := s.X.(*ast.SelectorExpr)
	return isSelector(s, "tags", "Each") || ok && field.Sel.Name == "UnknownTags" && s.Sel.Name == "Each"
}
