package testkit

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// Roll is a process of "tidemark cluster roll" that leaves the restarts to the test. Its command only says
// whose turn it is, and so returns before the node has stopped.
type Roll struct {
	rig.Process
	t     testing.TB
	turns int // that were handed out
}

var turnOf = regexp.MustCompile(`(?m)^turn of (\d+)\n`)

// StartRoll starts a roll with further flags. It is killed when the test ends.
func StartRoll(t testing.TB, flags ...string) *Roll {
	t.Helper()
	r := &Roll{t: t}
	must(t, r.Exec(append([]string{Binary(t), "cluster", "roll", "--exec", "echo turn of {id}", "--wait", Patience.String(), "--timeout", "1m"}, flags...)...))
	t.Cleanup(func() {
		if r.Kill(); t.Failed() || testing.Verbose() {
			t.Logf("output of the roll:\n%s", r.Log())
		}
	})
	return r
}

// Turn returns the next node that the roll wants restarted, if it has named one.
func (r *Roll) Turn() (node int, ok bool) {
	turns := turnOf.FindAllStringSubmatch(r.Log(), -1)
	if len(turns) == r.turns {
		return 0, false
	}
	node, _ = strconv.Atoi(turns[r.turns][1])
	r.turns++
	return node, true
}

// AwaitTurn waits for the next node. ok is false if the roll has ended instead.
func (r *Roll) AwaitTurn() (node int, ok bool) {
	r.t.Helper()
	Until(r.t, "the roll's next node", func() bool {
		node, ok = r.Turn()
		return ok || !r.Running()
	})
	return node, ok
}

// Finish restarts each node whose turn it is, until the roll has ended with exit code 0. It returns their order.
func (r *Roll) Finish(restart func(node int)) (order []int) {
	r.t.Helper()
	for node, ok := r.AwaitTurn(); ok; node, ok = r.AwaitTurn() {
		restart(node)
		order = append(order, node)
	}
	if code := r.Terminate(); code != 0 {
		r.t.Fatalf("the roll has ended with exit code %d", code)
	}
	return order
}
