package alerts

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

const rules, cases = "../../../monitoring/alerts.yml", "testdata/alerts_test.yml"

func TestRulesFireWhenTheyShouldAndOnlyThen(t *testing.T) {
	promtool(t, "check", "rules", "--lint-fatal", rules)
	promtool(t, "test", "rules", cases)
}

func TestEveryRuleHasACase(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	alerts, tested := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(rules), -1), read(cases)
	if len(alerts) == 0 {
		t.Fatal("no rule was found")
	}
	for _, alert := range alerts {
		if !strings.Contains(tested, `alertname="`+alert[1]+`"`) {
			t.Errorf("no case in %s lets %s fire", cases, alert[1])
		}
	}
}
