package alerts

import "testing"

func TestAlertsForKafkasBrokersFireOnTheRecordedNames(t *testing.T) {
	promtool(t, "check", "rules", "--lint-fatal", "../../../monitoring/jmx-names.yml")
	promtool(t, "test", "rules", "testdata/jmx_names_test.yml")
}
