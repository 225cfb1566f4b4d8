package testkit

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

const (
	// envNeedAll makes everything that a test lacks a failure. CI sets it.
	envNeedAll = "TESTKIT_NEED_ALL"
	// envLeftOut names the file from which "make test" lists what it has left out. Each line has
	// three fields between tabs: what is missing, how to get it, and the test.
	envLeftOut = "TESTKIT_LEFT_OUT"
)

// Missing skips a test that this machine cannot run, because it lacks what. In CI the test fails.
func Missing(t testing.TB, what, howToGet string) {
	t.Helper()
	LeftOut(t, what, howToGet)
	t.SkipNow()
}

// LeftOut is Missing for a test that goes on without the part that needs what.
func LeftOut(t testing.TB, what, howToGet string) {
	t.Helper()
	if os.Getenv(envNeedAll) != "" {
		t.Fatalf("this machine lacks %s (%s), and %s is set", what, howToGet, envNeedAll)
	}
	t.Logf("left out: this machine lacks %s (%s)", what, howToGet)
	list := os.Getenv(envLeftOut)
	if list == "" {
		return
	}
	pkg, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(list, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	// One write, because the tests of other packages append at the same time.
	if _, err := fmt.Fprintf(f, "%s\t%s\t%s %s\n", what, howToGet, strings.TrimPrefix(pkg, Root()+string(filepath.Separator)), t.Name()); err != nil {
		t.Fatal(err)
	}
}

// HasProgram reports whether a program is in the PATH, and calls LeftOut if not. packages names the Debian package or toolchain that has it.
// "make test" uses no program, and leaves that part to "make test-all".
func HasProgram(t testing.TB, program, packages string) bool {
	t.Helper()
	if onlyGo(t) {
		return false
	}
	_, err := exec.LookPath(program)
	if err != nil {
		LeftOut(t, program, "install "+packages)
	}
	return err == nil
}

// NeedProgram is HasProgram for a test that can do nothing without the program.
func NeedProgram(t testing.TB, program, packages string) {
	t.Helper()
	NeedMoreThanGo(t)
	if !HasProgram(t, program, packages) {
		t.SkipNow()
	}
}

// NeedLinux calls Missing on any other system.
func NeedLinux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		Missing(t, "Linux", "run the tests in a Linux VM or container")
	}
}

// NeedRoot calls Missing unless the test runs as root on Linux.
func NeedRoot(t testing.TB) {
	t.Helper()
	NeedMoreThanGo(t)
	NeedLinux(t)
	if os.Geteuid() != 0 {
		Missing(t, "the rights of root", "run the tests as root")
	}
}

// NeedStrace calls Missing unless strace can attach to a server that runs already.
func NeedStrace(t testing.TB) {
	t.Helper()
	NeedProgram(t, "strace", "strace")
	// With Yama, as on Ubuntu, an ordinary user's tracer may only attach to its own children.
	if scope, err := os.ReadFile("/proc/sys/kernel/yama/ptrace_scope"); err == nil && strings.TrimSpace(string(scope)) != "0" {
		NeedRoot(t)
	}
}
