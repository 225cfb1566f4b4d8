package packaging

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// dryGo lets "go build" only print its commands. The modules are on this machine already.
const dryGo = `go() { case $1 in build) shift; command go build -n "$@" ;; list) command go "$@" ;; esac; }; `

// compileCommand has the package, and the id under which Go caches the result.
var compileCommand = regexp.MustCompile(`/compile .* -p (\S+) .*-buildid (\S+)`)

// dryBuilder follows the stages that compile, and compiles nothing.
type dryBuilder struct {
	builder
	env []string
	// What the commands have printed, before and after our code was copied into the stage.
	withoutCode, withCode string
}

// follow returns the stage's working directory. That is the checkout itself after "COPY . .".
func (b *dryBuilder) follow(s stage) (workDir string) {
	workDir = b.t.TempDir()
	if !strings.HasPrefix(s.from, "golang:") {
		workDir = b.follow(b.stage(s.from))
	}
	for _, instruction := range s.instructions {
		switch verb, rest, _ := strings.Cut(instruction, " "); {
		case instruction == "COPY . .":
			workDir = testkit.Root()
		case instruction == "COPY --from=imports /imports /imports":
			b.follow(b.stage("imports"))
		case verb == "COPY" && strings.HasSuffix(rest, " ./"):
			run(b.t, "", "env", "-C", testkit.Root(), "sh", "-c", "cp "+strings.TrimSuffix(rest, "./")+`"$0"`, workDir)
		case verb == "ENV":
			b.env = append(b.env, strings.ReplaceAll(rest, `"`, ""))
		case verb == "RUN":
			b.run(workDir, rest)
		case verb == "WORKDIR", verb == "ARG":
		default:
			b.t.Fatalf("the tests cannot follow %q; add it to dryBuilder.follow", instruction)
		}
	}
	return workDir
}

func (b *dryBuilder) run(workDir, command string) {
	cmd := exec.Command("sh", "-ec", dryGo+strings.ReplaceAll(command, "/imports", `"$BUILDER"/imports`))
	cmd.Dir = workDir
	cmd.Env = append(cmd.Environ(), "BUILDER="+b.dir, "GOCACHE="+filepath.Join(b.dir, "cache"), "GOPROXY=off")
	cmd.Env = append(cmd.Env, b.env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		b.t.Fatalf("%s: %v\n%s", command, err, out[max(0, len(out)-2000):])
	}
	if workDir == testkit.Root() {
		b.withCode += string(out)
	} else {
		b.withoutCode += string(out)
	}
}

// TestASecondBuildCompilesOnlyOurCode wants every package of others to be compiled in a layer that has none of our
// code, and under the id for which the last step will look.
func TestASecondBuildCompilesOnlyOurCode(t *testing.T) {
	t.Parallel()
	b := &dryBuilder{builder: builder{t: t, stages: readStages(t), dir: t.TempDir()}}
	b.follow(b.stage("build"))
	cached := map[string]bool{}
	for _, found := range compileCommand.FindAllStringSubmatch(b.withoutCode, -1) {
		cached[found[2]] = true
	}
	var again []string
	needed := compileCommand.FindAllStringSubmatch(b.withCode, -1)
	for _, found := range needed {
		ours := found[1] == "main" || strings.HasPrefix(found[1], "github.com/tidemark-io/tidemark/")
		if !ours && !cached[found[2]] {
			again = append(again, found[1])
		}
	}
	if len(needed) == 0 || len(again) > 0 {
		t.Errorf("of %d packages, these of others are compiled again after each change: %s", len(needed), again)
	}
	if !regexp.MustCompile(`/link .* -w `).MatchString(b.withCode) {
		t.Error("the binary is linked without -w")
	}
}

// TestTheBuilderGetsEveryTrackedFile keeps the binary of a clean checkout from calling itself changed.
func TestTheBuilderGetsEveryTrackedFile(t *testing.T) {
	t.Parallel()
	testkit.NeedProgram(t, "git", "git")
	if exec.Command("git", "-C", testkit.Root(), "rev-parse").Run() != nil {
		testkit.Missing(t, "the git history", "clone the repository")
	}
	// Docker's patterns begin at the root, as git's paths do.
	patterns := strings.Fields(run(t, "", "grep", "-v", "^#", filepath.Join(testkit.Root(), ".dockerignore")))
	if left := run(t, "", "git", append([]string{"-C", testkit.Root(), "ls-files", "--"}, patterns...)...); left != "" {
		t.Errorf(".dockerignore leaves out\n%s", left)
	}
}
