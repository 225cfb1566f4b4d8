package throwaway

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// runExample runs a command in a copy of an example's folder, and wants its output to show that tests have passed.
func runExample(t *testing.T, language, variable, passed string, command ...string) {
	t.Helper()
	program := testkit.Binary(t)
	cmd := exec.Command(program, append([]string{"with", "--nodes", "3", "--topic", "orders:6", "--"}, command...)...)
	cmd.Dir = t.TempDir()
	must(t, os.CopyFS(cmd.Dir, os.DirFS(filepath.Join(testkit.Root(), "examples", "testing", language))))
	cmd.Env = append(os.Environ(), variable, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	if out, err := cmd.CombinedOutput(); err != nil || !regexp.MustCompile(passed).Match(out) {
		t.Errorf("it ends with %v:\n%s", err, out)
	}
}

func TestThePythonExample(t *testing.T) {
	t.Parallel()
	if python, ok := testkit.Python(t); ok {
		runExample(t, "python", "PYTHONDONTWRITEBYTECODE=1", `Ran 3 tests`, python, "-m", "unittest")
	}
}

func TestTheJavaScriptExample(t *testing.T) {
	t.Parallel()
	if libraries, ok := testkit.Node(t); ok {
		runExample(t, "javascript", libraries, `pass 2\b`, "node", "--test")
	}
}

func TestTheJavaExample(t *testing.T) {
	t.Parallel()
	testkit.NeedJava(t)
	runExample(t, "java", "MAVEN_OPTS="+testkit.ToolOpts, `Tests run: 2, Failures: 0, Errors: 0, Skipped: 0`, "mvn", "--batch-mode", "test")
}

// The other module compiles the whole node again.
func TestAnotherModuleGetsThePackageFromAGitURL(t *testing.T) {
	testkit.NeedSoak(t)
	t.Parallel()
	testkit.NeedProgram(t, "git", "git")
	const module = "github.com/tidemark-io/tidemark"
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS("testdata/outside")))
	read := func(path string) string {
		text, err := os.ReadFile(filepath.Join(testkit.Root(), path))
		must(t, err)
		return string(text)
	}
	// The clients have the versions of the conformance tests.
	goMod := strings.Replace(read("test/conformance/clients/go.mod"), module+"/test/conformance/clients", "shop", 1)
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte(goMod), 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "go.sum"), []byte(read("test/conformance/clients/go.sum")+read("go.sum")), 0o644))
	run := func(command ...string) string {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-mod=mod -trimpath", "GOWORK=off", "GONOPROXY="+module, "GONOSUMDB="+module,
			"GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
			"GIT_CONFIG_KEY_0=url.file://"+testkit.Root()+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%q: %v\n%s", command, err, out)
		}
		return string(out)
	}
	run("go", "get", module+"/tidemarktest@HEAD")
	if out := run("go", "test", "-count=1", "-vet=off", "-v", "."); strings.Count(out, "--- PASS") != 3 {
		t.Errorf("not all three tests have passed:\n%s", out)
	}
}
