package access

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// person types commands into a shell, with a client file.
type person struct {
	t         *testing.T
	file, dir string
}

func personOf(t *testing.T, c *testkit.Cluster, user string) person {
	return person{t, c.ConfigOf(user), t.TempDir()}
}

// with returns somebody else in the same directory.
func (p person) with(file string) person { return person{p.t, filepath.Join(p.dir, file), p.dir} }

func (p person) command(line string) *exec.Cmd {
	cmd := exec.Command("bash", "-c", `tidemark() { "$BIN" --timeout 2m "$@"; }; `+line)
	cmd.Dir, cmd.Env = p.dir, append(os.Environ(), "BIN="+testkit.Binary(p.t), "TIDEMARK_COMMAND_CONFIG="+p.file)
	return cmd
}

// types runs a line, and returns all that it prints. That must have each text of wants, and none that begins with "!".
func (p person) types(code int, line string, wants ...string) string {
	p.t.Helper()
	cmd := p.command(line)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		p.t.Fatalf("%s: want exit code %d, got %v:\n%s", line, code, err, out)
	}
	for _, want := range wants {
		if text, not := strings.CutPrefix(want, "!"); bytes.Contains(out, []byte(text)) == not {
			p.t.Errorf("%s: want %q in:\n%s", line, want, out)
		}
	}
	return string(out)
}

// reads decodes the standard output of a line.
func reads[T any](p person, code int, line string) (v T) {
	p.t.Helper()
	if out := p.types(code, line+" --format json 2>/dev/null"); json.Unmarshal([]byte(out), &v) != nil {
		p.t.Fatalf("%s: not JSON:\n%s", line, out)
	}
	return v
}

// until repeats a line until it ends with a code.
func (p person) until(code int, line string) {
	p.t.Helper()
	testkit.Until(p.t, line, func() bool {
		cmd := p.command(line)
		cmd.Run()
		return cmd.ProcessState.ExitCode() == code
	})
}

// advice returns the commands that "acl why" has printed, as one line.
func advice(out string) string {
	var commands []string
	for _, m := range regexp.MustCompile(`to allow it: (.*)`).FindAllStringSubmatch(out, -1) {
		commands = append(commands, m[1]+" --yes")
	}
	return strings.Join(commands, " && ")
}

// describeGroups asks about groups, and returns how many were denied.
func describeGroups(raw *testkit.RawConn, groups ...string) (denied int) {
	for _, g := range testkit.Do(raw, &kmsg.DescribeGroupsRequest{Version: 5, Groups: groups}, &kmsg.DescribeGroupsResponse{Version: 5}).Groups {
		if g.ErrorCode == kerr.GroupAuthorizationFailed.Code {
			denied++
		}
	}
	return denied
}

func dial(t *testing.T, c *testkit.Cluster, user string) *testkit.RawConn {
	return testkit.DialAs(t, strings.Split(c.Bootstrap(), ",")[0], c.Login(user))
}
