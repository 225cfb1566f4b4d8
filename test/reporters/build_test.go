package reporters

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// workDir has a copy of reporters/, and all that is built from it.
var workDir string

func TestMain(m *testing.M) {
	if err := copyLibraries(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	code := m.Run()
	_ = os.RemoveAll(workDir)
	os.Exit(code)
}

// copyLibraries leaves out what was built in the checkout.
func copyLibraries() (err error) {
	if workDir, err = os.MkdirTemp("", "reporters"); err != nil {
		return err
	}
	return errors.Join(
		os.CopyFS(workDir, os.DirFS(filepath.Join(testkit.Root(), "reporters"))),
		os.RemoveAll(filepath.Join(workDir, "java", "target")),
		os.RemoveAll(filepath.Join(workDir, "python", "build")),
	)
}

// results has the error of each command that runOnce has run.
var results sync.Map

// runOnce runs a command in a folder of workDir, unless another test has. Its failure ends each test that asks for it.
func runOnce(t *testing.T, folder string, argv ...string) {
	t.Helper()
	run, _ := results.LoadOrStore(strings.Join(argv, " "), sync.OnceValue(func() error {
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Dir = filepath.Join(workDir, folder)
		cmd.Env = append(os.Environ(), "MAVEN_OPTS="+testkit.ToolOpts)
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return nil
	}))
	if err := run.(func() error)(); err != nil {
		t.Fatal(err)
	}
}

func pythonTools(t *testing.T) string {
	return filepath.Join(testkit.Libraries(t, "reporter", "Python 3.15"), "bin")
}

// python returns the command that runs a program of testdata with the installed library.
func python(t *testing.T, program string) []string {
	t.Helper()
	interpreter, installed := filepath.Join(pythonTools(t), "python"), filepath.Join(workDir, "installed")
	runOnce(t, "", interpreter, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--target", installed, "./python")
	return []string{"env", "PYTHONPATH=" + installed, interpreter, filepath.Join("testdata", program)}
}

func springJars(t *testing.T, kind string) string {
	return filepath.Join(testkit.Libraries(t, kind, "JDK 25 and Maven"), "jars")
}

// javaLibrary returns the jar. "mvn verify" runs javac with all warnings as errors, the unit tests and Checkstyle.
func javaLibrary(t *testing.T) string {
	t.Helper()
	springJars(t, "spring")
	runOnce(t, "java", "mvn", "-q", "-B", "verify", "-DforkCount=0")
	return only(t, filepath.Join(workDir, "java", "target", "*.jar"))
}

func only(t *testing.T, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(pattern)
	if err != nil || len(found) != 1 {
		t.Fatalf("%s matches %v: %v", pattern, found, err)
	}
	return found[0]
}

// java returns the command that runs a class of testdata with the jars of a kind. Plain gets none of Spring's.
func java(t *testing.T, kind, class string) []string {
	t.Helper()
	jars, library, classes := springJars(t, kind), javaLibrary(t), filepath.Join(workDir, kind)
	sources := filepath.Join(testkit.Root(), "test", "reporters", "testdata")
	path := library + ":" + jars + "/*"
	runOnce(t, "", "javac", "-J-XX:TieredStopAtLevel=1", "-Xlint:all,-classfile", "-Werror", "-cp", path, "-d", classes,
		filepath.Join(sources, "Plain.java"), filepath.Join(sources, "Shop.java"))
	if class == "Plain" {
		path = library + ":" + only(t, jars+"/kafka-clients-*") + ":" + only(t, jars+"/slf4j-api-*") + ":" + only(t, jars+"/logback-core-*") +
			":" + only(t, jars+"/logback-classic-*")
	}
	options := append(strings.Fields(testkit.ToolOpts), "-Dlogback.configurationFile=testdata/logback.xml")
	return append(append([]string{"java"}, options...), "-cp", classes+":"+path, "shop."+class)
}

func TestThePythonLibraryPassesItsChecks(t *testing.T) {
	t.Parallel()
	tools := pythonTools(t)
	runOnce(t, "python", tools+"/ruff", "check", "tidemark_reporter", "tests")
	runOnce(t, "python", tools+"/ruff", "format", "--check", "tidemark_reporter", "tests")
	runOnce(t, "python", tools+"/mypy")
	runOnce(t, "python", tools+"/pytest", "-q", "tests")
}

func TestTheJavaLibraryPassesItsChecks(t *testing.T) {
	t.Parallel()
	javaLibrary(t)
}
