package overlay

import (
	"fmt"
	"go/ast"
	"slices"
)

// stepCalls are the methods before which an engine may be delayed. What it has checked until then, without the lock or
// before the write, may no longer be true afterwards.
var stepCalls = []string{"Lock", "RLock", "AppendAsLeader", "AppendAsFollower", "AppendFetched", "TruncateTo", "appendMarker", "Initialize"}

// addSteps puts a step before each statement with one of stepCalls, and returns the names of those calls.
func addSteps(files []*goFile) (calls []string) {
	for _, f := range files {
		for _, function := range f.functions() {
			ast.PreorderStack(function.Body, nil, func(node ast.Node, around []ast.Node) bool {
				if name := calledMethod(node); slices.Contains(stepCalls, name) {
					f.insert(statementOf(around).Pos(), fmt.Sprintf("simStep(%q); ", f.placeOf(function)+":"+name))
					calls = append(calls, name)
				}
				return true
			})
		}
	}
	return calls
}

func calledMethod(node ast.Node) string {
	if call, ok := node.(*ast.CallExpr); ok {
		if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
			return selector.Sel.Name
		}
	}
	return ""
}
