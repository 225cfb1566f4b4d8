package dist

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestTheChartAndTheReportersHaveTheVersionOfTheRelease(t *testing.T) {
	testkit.NeedProgram(t, "mvn", "Maven 3.10")
	testkit.NeedProgram(t, "python3", "python3-pip")
	dir := t.TempDir()
	script := filepath.Join(testkit.Root(), "scripts", "dist.sh")
	testkit.Run(t, "env", "VERSION=1.2.3", "BIN="+testkit.Binary(t), script, dir, "chart", "jar", "wheel", "sums")
	testkit.Run(t, "env", "-C", dir, "sha256sum", "--check", "SHA256SUMS")
	for command, want := range map[string]string{
		"tar -xOf tidemark-1.2.3.tgz tidemark/Chart.yaml":                                               "\nversion: 1.2.3\nappVersion: 1.2.3\n",
		"jar -tf tidemark-reporter-1.2.3.jar":                                                           "io/tidemark/reporter/Reporter.class",
		"python3 -m pip install --no-index --target installed tidemark_reporter-1.2.3-py3-none-any.whl": "reporter-1.2.3",
	} {
		out, err := exec.Command("env", append([]string{"-C", dir}, strings.Fields(command)...)...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, want %q in\n%s", command, err, want, out)
		}
	}
}
