package alerts

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAlertsForKafkasBrokersFireOnTheRecordedNames(t *testing.T) {
	testkit.NeedProgram(t, "promtool", "prometheus")
	for _, args := range [][]string{
		{"check", "rules", "--lint-fatal", "../../../monitoring/jmx-names.yml"},
		{"test", "rules", "testdata/jmx_names_test.yml"},
	} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}
