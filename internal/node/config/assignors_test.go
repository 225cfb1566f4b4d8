package config

import (
	"strings"
	"testing"
)

func TestOnlyBuiltInAssignorsReachTheCoordinator(t *testing.T) {
	for _, tc := range []struct {
		given, want string
		warnings    int
	}{
		{"range", "range", 0},
		{"org.apache.kafka.coordinator.group.assignor.RangeAssignor, uniform,range", "range,uniform", 0},
		{"com.example.Racks,range", "range", 1},
		{"com.example.Racks", "uniform,range", 1},
	} {
		c, err := load(assignorsSetting + "=" + tc.given)
		if got := strings.Join(c.ConsumerGroups.Assignors, ","); err != nil || got != tc.want || len(c.Warnings) != tc.warnings {
			t.Errorf("%s: %s, %q, %v", tc.given, got, c.Warnings, err)
		}
	}
}
