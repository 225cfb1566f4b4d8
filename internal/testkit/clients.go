package testkit

import (
	"errors"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

var (
	pythonClients = sync.OnceValues(func() (string, error) { return installClients("python") })
	nodeClients   = sync.OnceValues(func() (string, error) { return installClients("node") })
	browserCode   = sync.OnceValues(func() (string, error) { return installClients("browser") })
)

// exitCannotInstall is the exit code of scripts/clients.sh on a machine that lacks what it needs.
const exitCannotInstall = 3

// installClients runs scripts/clients.sh and returns the directory that it prints. It
// returns "" if this machine cannot install the libraries.
func installClients(kind string) (string, error) {
	out, err := exec.Command(filepath.Join(Root(), "scripts", "clients.sh"), kind).Output()
	var failed *exec.ExitError
	if errors.As(err, &failed) {
		if failed.ExitCode() == exitCannotInstall {
			return "", nil
		}
		return "", errors.New(string(failed.Stderr))
	}
	return strings.TrimSpace(string(out)), err
}

// foreign returns the directory from installClients, or calls LeftOut.
func foreign(t testing.TB, clients func() (string, error), what, packages string) (string, bool) {
	t.Helper()
	dir, err := clients()
	if err != nil {
		t.Fatalf("install client libraries: %v", err)
	}
	if dir == "" {
		LeftOut(t, what, "install "+packages)
	}
	return dir, dir != ""
}

// Libraries returns the directory with one kind of libraries of scripts/clients.sh. It calls Missing if this machine
// cannot install them. packages names what it then needs.
func Libraries(t testing.TB, kind, packages string) string {
	t.Helper()
	NeedMoreThanGo(t)
	dir, err := installClients(kind)
	if err != nil {
		t.Fatalf("install client libraries: %v", err)
	}
	if dir == "" {
		Missing(t, "the libraries for "+kind, "install "+packages)
	}
	return dir
}

// Python returns a Python that has the libraries of test/clients/requirements.txt. It
// returns false if this machine has no Python.
func Python(t testing.TB) (string, bool) {
	t.Helper()
	dir, ok := foreign(t, pythonClients, "Python with venv", "Python 3.15")
	return filepath.Join(dir, "bin", "python"), ok
}

// Node returns the environment variable with which node finds the libraries of
// test/clients/package.json. It returns false if this machine has no node.
func Node(t testing.TB) (env string, ok bool) {
	t.Helper()
	dir, ok := foreign(t, nodeClients, "Node.js with a C++ compiler", "Node.js 26, g++, zlib1g-dev and libzstd-dev")
	return "NODE_PATH=" + filepath.Join(dir, "node_modules"), ok
}

// Browser returns the node_modules with what tests load into a browser, from
// test/clients/browser/package.json. It returns false if this machine has no npm.
func Browser(t testing.TB) (string, bool) {
	t.Helper()
	dir, ok := foreign(t, browserCode, "npm", "npm")
	return filepath.Join(dir, "node_modules"), ok
}
