package testkit

import (
	"flag"
	"os"
	"testing"
)

// envTarget names the make target that runs the tests. Without it, as with "go test" by hand, every test runs.
const envTarget = "TESTKIT_TARGET"

const (
	makeTest    = "test"     // needs only Go, and has no race detector
	makeTestAll = "test-all" // has other programs, root and the race detector
)

// NeedMoreThanGo leaves a test to "make test-all", which installs other programs. The functions that look for a
// program or for root call it, so a test rarely does.
func NeedMoreThanGo(t testing.TB) {
	t.Helper()
	if onlyGo() {
		t.Skip(`"make test-all" runs this test, which needs more than Go`)
	}
}

func onlyGo() bool { return os.Getenv(envTarget) == makeTest }

// WithoutRace leaves a unit test to "make test", which has no race detector.
func WithoutRace(t testing.TB, why string) {
	t.Helper()
	if os.Getenv(envTarget) == makeTestAll {
		t.Skipf(`"make test" runs this test, without the race detector: %s`, why)
	}
}

// SplitSuite is for the TestMain of a suite. "make test" runs the tests that match the pattern, and "make test-all"
// the others.
func SplitSuite(pattern string) {
	switch os.Getenv(envTarget) {
	case makeTest:
		_ = flag.Set("test.run", pattern)
	case makeTestAll:
		_ = flag.Set("test.skip", pattern)
	}
}
