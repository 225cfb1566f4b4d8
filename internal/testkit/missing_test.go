package testkit

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// ending notes how a test would have ended.
type ending struct {
	testing.TB
	how string
}

func (e *ending) SkipNow()              { e.how = "skipped"; runtime.Goexit() }
func (e *ending) Skip(...any)           { e.SkipNow() }
func (e *ending) Skipf(string, ...any)  { e.SkipNow() }
func (e *ending) Fatalf(string, ...any) { e.how = "failed"; runtime.Goexit() }

func endOf(t *testing.T, test func(testing.TB)) string {
	e, done := &ending{TB: t, how: "passed"}, make(chan struct{})
	go func() {
		defer close(done)
		test(e)
	}()
	<-done
	return e.how
}

func TestWhatIsMissingIsListedOrFails(t *testing.T) {
	list := filepath.Join(t.TempDir(), "left-out")
	t.Setenv(envLeftOut, list)
	t.Setenv(envTarget, "")
	absent := func(t testing.TB) { NeedProgram(t, "no-such-program", "its-package") }
	present := func(t testing.TB) { NeedProgram(t, "sh", "dash") }

	t.Setenv(envNeedAll, "")
	if got := endOf(t, absent) + " " + endOf(t, present); got != "skipped passed" {
		t.Errorf("without and with the program, a test has %s", got)
	}
	t.Setenv(envNeedAll, "1")
	if got := endOf(t, absent) + " " + endOf(t, present); got != "failed passed" {
		t.Errorf("in CI, without and with the program, a test has %s", got)
	}
	got, err := os.ReadFile(list)
	if want := "no-such-program\tinstall its-package\tinternal/testkit " + t.Name() + "\n"; err != nil || string(got) != want {
		t.Errorf("the list has %q, %v, want %q", got, err, want)
	}
}

func TestEachTestRunsInOneTargetOrByHand(t *testing.T) {
	withProgram := func(t testing.TB) { NeedProgram(t, "sh", "dash") }
	withoutRace := func(t testing.TB) { WithoutRace(t, "it counts allocations") }
	for target, want := range map[string]string{
		"unit": "failed passed", "test": "skipped passed", "test-all": "passed skipped", "": "passed passed",
	} {
		t.Setenv(envTarget, target)
		if got := endOf(t, withProgram) + " " + endOf(t, withoutRace); got != want {
			t.Errorf("in the target %q, a test with a program and one without the race detector have %s, want %s", target, got, want)
		}
	}
}
