package systemd

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// host has what all machines share.
type host struct{ tree, dist, cgroups string }

func newHost(t *testing.T) host {
	testkit.NeedRoot(t)
	cgroups, err := exec.Command("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET").Output()
	if err != nil {
		testkit.Missing(t, "cgroup v2", "mount it")
	}
	h := host{debianTree(t), t.TempDir(), strings.TrimSpace(string(cgroups))}
	for _, version := range []string{"1.0.0", "2.0.0"} {
		testkit.Run(t, "env", "VERSION="+version, "BIN="+testkit.Binary(t), filepath.Join(testkit.Root(), "scripts", "dist.sh"),
			filepath.Join(h.dist, version), "deb", "rpm", "tar")
	}
	return h
}

func debianTree(t *testing.T) string {
	const packages = "systemd,dbus,rpm,needrestart"
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	tree := filepath.Join(cache, "tidemark", "bookworm-"+strings.ReplaceAll(packages, ",", "-"))
	if _, err := os.Stat(tree); err != nil {
		testkit.NeedProgram(t, "debootstrap", "debootstrap")
		testkit.Run(t, "debootstrap", "--variant=minbase", "--include="+packages, "bookworm", tree+".partial")
		testkit.Run(t, "mv", tree+".partial", tree)
	}
	return tree
}

// machine is a running container. The files of each version are in /dist/VERSION.
type machine struct {
	t    *testing.T
	init string // the process id of its systemd
}

func (h host) boot(t *testing.T) *machine {
	dir := t.TempDir()
	testkit.Run(t, "mkdir", filepath.Join(dir, "upper"))
	testkit.Run(t, "cp", "-R", h.dist, filepath.Join(dir, "upper", "dist"))
	cgroup, err := os.MkdirTemp(h.cgroups, "tidemark-test-")
	if err != nil {
		t.Fatal(err)
	}
	container := exec.Command("testdata/boot.sh", h.tree, dir, cgroup)
	container.Stderr = t.Output()
	t.Cleanup(func() { testkit.Run(t, "find", cgroup, "-depth", "-type", "d", "-delete") })
	if err := container.Start(); err != nil {
		t.Fatal(err)
	}
	m := &machine{t: t}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := m.try("journalctl --unit tidemark --lines 40")
			t.Log(log)
		}
		_ = container.Process.Kill()
		_ = container.Wait() // also for every process that shares its standard error
		testkit.Await(t, "the end of the container", func(context.Context) error {
			return exec.Command("grep", "-qx", "populated 0", filepath.Join(cgroup, "cgroup.events")).Run()
		})
	})
	testkit.Await(t, "systemd", func(context.Context) error {
		child, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", container.Process.Pid))
		m.init = strings.TrimSpace(string(child))
		// Before that, a command would still see the files of the host.
		if name, _ := os.ReadFile("/proc/" + m.init + "/comm"); string(name) != "systemd\n" {
			m.init = ""
		}
		if state, err := m.try("systemctl is-system-running"); state != "running" && state != "degraded" {
			return fmt.Errorf("%s: %w", state, err)
		}
		return nil
	})
	return m
}

// try runs a shell script as root, and returns its output.
func (m *machine) try(script string) (string, error) {
	if m.init == "" {
		return "", os.ErrProcessDone
	}
	out, err := exec.Command("nsenter", "--target", m.init, "--all", "--root", "--wd",
		"env", "-i", "PATH=/usr/local/bin:/usr/sbin:/usr/bin", "sh", "-ec", script).CombinedOutput()
	return strings.TrimSpace(string(out)), err
}

// run requires a script to succeed, and its output to contain each of want.
func (m *machine) run(script string, want ...string) string {
	m.t.Helper()
	out, err := m.try(script)
	if err != nil {
		m.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			m.t.Errorf("%s: want %q in\n%s", script, text, out)
		}
	}
	return out
}

func (m *machine) show(property string) string {
	m.t.Helper()
	return m.run("systemctl show --value tidemark --property " + property)
}

// expect takes words such as "enabled running".
func (m *machine) expect(state string) {
	m.t.Helper()
	if got := m.show("UnitFileState") + " " + m.show("SubState"); got != state {
		m.t.Fatalf("the service is %s, want %s", got, state)
	}
}

func (m *machine) await(script string) {
	m.t.Helper()
	testkit.Await(m.t, script, func(context.Context) error {
		_, err := m.try(script)
		return err
	})
}

// keepsRunning fails if the node does not live through the script.
func (m *machine) keepsRunning(script string, want ...string) string {
	m.t.Helper()
	before := m.show("MainPID")
	out := m.run(script, want...)
	m.run("tidemark cluster health")
	if after := m.show("MainPID"); before == "0" || after != before {
		m.t.Errorf("%s: the node was process %s, and is now %s", script, before, after)
	}
	return out
}
