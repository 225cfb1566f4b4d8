package manual

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// libraries return the commands that stand in for the download of a language's Kafka library. They take the one that
// the other suites use. The result is false if this machine lacks the language.
var libraries = map[string]func(*testing.T) (setup string, ok bool){
	"java": javaLibrary,
	"python": func(t *testing.T) (string, bool) {
		python, ok := testkit.Python(t)
		return fmt.Sprintf("PATH=%q:$PATH", filepath.Dir(python)), ok
	},
	"node": func(t *testing.T) (string, bool) {
		variable, ok := testkit.Node(t)
		return fmt.Sprintf("export %q", variable), ok
	},
	// In a new home, go would start a process of its own for its counters, which outlives the script.
	"go": func(*testing.T) (string, bool) {
		return fmt.Sprintf("mkdir -p .config/go/telemetry; printf off >.config/go/telemetry/mode; cp %q/go.{mod,sum} .; export GOPROXY=off",
			testkit.Root()), true
	},
}

func javaLibrary(t *testing.T) (string, bool) {
	for program, packages := range map[string]string{"javac": "JDK 25", "mvn": "Maven 3.10"} {
		if _, err := exec.LookPath(program); err != nil {
			testkit.LeftOut(t, program, "install "+packages)
			return "", false
		}
	}
	out, err := exec.Command(testkit.PeerScript(), "install").Output()
	must(t, err)
	jars := strings.TrimSpace(string(out))
	_, err = os.Stat(jars)
	must(t, err)
	return fmt.Sprintf("mkdir lib; ln -s %q/{kafka-clients,slf4j-api}-[0-9]*.jar lib; export JDK_JAVA_OPTIONS=%q", jars, testkit.ToolOpts), true
}
