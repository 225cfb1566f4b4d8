package access

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestTheExampleAllowsADeniedClientWithTheCommandThatWhyPrinted(t *testing.T) {
	t.Parallel()
	cmd := exec.Command(filepath.Join(testkit.Root(), "examples/secure/run.sh"))
	cmd.Env = append(os.Environ(), "TIDEMARK="+testkit.Binary(t), fmt.Sprint("PORT=", testkit.FreePorts(t, 12)))
	out, err := cmd.CombinedOutput()
	story := regexp.MustCompile(`(?s)TOPIC_AUTHORIZATION_FAILED.*User:shop from 127.0.0.1 was denied Describe on topic orders\n.*` +
		`if it writes: tidemark acl allow User:shop --produce orders\n.*\$ tidemark acl allow User:shop --produce orders\n.*\norder-1\n.*"event":"access"`)
	if err != nil || !story.Match(out) {
		t.Errorf("%v:\n%s", err, out)
	}
}
