package change

import (
	"os"
	"syscall"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/balance"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// A child process has copies of all descriptors from its fork until its exec.
func TestCloseFreesAChangeAlthoughAChildHasItsDescriptor(t *testing.T) {
	path := testkit.WriteFile(t, planFile, nil)
	lock := func() *os.File {
		f, err := os.Open(path)
		if err == nil {
			err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
		}
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	c := &Change{lock: lock()}
	copied, err := syscall.Dup(int(c.lock.Fd()))
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(copied)
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	lock().Close()
}

func TestOnlyAFinishedChangeIsSetAside(t *testing.T) {
	tools := connect(t, "a")
	dir := planned(t, staged.Plan{Kind: staged.Retention, Settings: map[string]string{"retention.ms": "-1"}})
	if moved, err := SetAside(dir); moved != "" || err != nil {
		t.Errorf("a change that has not run was moved to %q: %v", moved, err)
	}
	for _, want := range []string{dir + ".1", dir + ".2"} {
		c := runUntil(t, dir, tools, "")
		if moved, err := SetAside(dir); moved != want || err != nil {
			t.Errorf("moved to %q, want %s: %v", moved, want, err)
		}
		must(t, Create(dir, c.Plan))
	}
}

func TestAPlanIsSetAsideOnlyIfItHasNothingToMove(t *testing.T) {
	for _, moves := range [][]balance.Move{nil, {{Topic: "orders", From: []int32{1}, To: []int32{2}}}} {
		placement := &staged.Placement{Plan: balance.Plan{Moves: moves}, FillPercent: 85, StallMs: 1}
		dir := planned(t, staged.Plan{Kind: staged.Balance, Placement: placement})
		moved, err := SetAside(dir)
		if err != nil || (moved != "") != (len(moves) == 0) {
			t.Errorf("a plan with the moves %v was moved to %q: %v", moves, moved, err)
		}
	}
}
