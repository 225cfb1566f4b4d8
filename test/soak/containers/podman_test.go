package containers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// The stages that compile need Go's image, and nothing may be pulled. So these take their place.
const localStages = `FROM scratch AS build
COPY tidemark /src/bin/tidemark
FROM scratch AS files
COPY files/ /
`

func TestPodmanBuildsAndRunsTheImage(t *testing.T) {
	needKubernetes(t) // for the namespaces of its machine, which keep Podman's cgroups below those of the test
	testkit.NeedProgram(t, "podman", "podman")
	dir := fmt.Sprint("/var/lib/podman-", os.Getpid()) // of that machine, and so deleted when it stops
	podman := func(args ...string) *exec.Cmd {
		own := []string{"podman", "--root", dir + "/root", "--runroot", dir + "/run", "--tmpdir", dir + "/tmp", "--storage-driver", "vfs",
			"--cgroup-manager", "cgroupfs", "--events-backend", "none", "--runtime", "runc"}
		return onMachine(append(own, args...)...)
	}
	do := func(args ...string) string {
		t.Helper()
		out, err := run(podman(args...))
		must(t, err)
		return out
	}
	t.Cleanup(func() { do("rm", "--all", "--force", "--time", "0") })
	do("build", "--format", "docker", "--pull-never", "--network", "none", "--tag", "localhost/tidemark", imageContext(t))

	serve := func() {
		do("run", "--detach", "--pull", "never", "--network", "none",
			"--ulimit", "nofile=4096", "--ulimit", "nproc=4096", // its defaults may be more than this process has
			"--name", "node", "--volume", "data:/data", "localhost/tidemark")
		testkit.Await(t, "the health check", func(context.Context) error {
			_, err := run(podman("healthcheck", "run", "node"))
			return err
		})
	}
	serve()
	produce := podman("exec", "-i", "node", "tidemark", "produce", "orders")
	produce.Stdin = strings.NewReader("kept\n")
	_, err := run(produce)
	must(t, err)
	do("stop", "--time", "120", "node")
	if code := do("inspect", "--format", "{{.State.ExitCode}}", "node"); code != "0\n" {
		t.Errorf("the node has ended with %s", code)
	}
	do("rm", "node")
	serve()
	if out := do("exec", "node", "tidemark", "consume", "orders", "--count", "1"); !strings.Contains(out, "kept") {
		t.Errorf("a new container on the volume has %q", out)
	}
}

// imageContext returns a directory with the stage plain of packaging/Dockerfile, and the files that it copies.
func imageContext(t *testing.T) string {
	text, err := os.ReadFile(filepath.Join(testkit.Root(), "packaging", "Dockerfile"))
	must(t, err)
	stage := func(name string) string {
		return regexp.MustCompile(`(?s)\n(FROM \S+ AS ` + name + `\n.*?)\nFROM `).FindStringSubmatch(string(text))[1]
	}
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "Dockerfile"), []byte(localStages+stage("plain")), 0o644))
	script := `cp "$0" tidemark; install -D /dev/null files/etc/ssl/certs/ca-certificates.crt`
	for _, command := range regexp.MustCompile(`(?m)^RUN (.*)`).FindAllStringSubmatch(strings.ReplaceAll(stage("files"), "\\\n", ""), -1) {
		script += "; (" + strings.ReplaceAll(command[1], " /image", " files/image") + ")"
	}
	prepare := exec.Command("sh", "-ec", script, testkit.Binary(t))
	prepare.Dir = dir
	_, err = run(prepare)
	must(t, err)
	return dir
}
