package config

import (
	"fmt"
	"slices"
	"strings"
)

const (
	assignorsSetting = "group.consumer.assignors"
	defaultAssignors = "uniform,range"
)

// builtInAssignors has the short names of our assignors, by all names that Kafka accepts for them.
var builtInAssignors = map[string]string{
	"uniform": "uniform",
	"range":   "range",
	"org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
	"org.apache.kafka.coordinator.group.assignor.RangeAssignor":   "range",
}

// resolveAssignors returns the short names of the built-in assignors in a list, or the default if it has none.
func resolveAssignors(list string) (names []string) {
	for _, given := range SplitList(list) {
		if name, known := builtInAssignors[given]; known && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return SplitList(defaultAssignors)
	}
	return names
}

// assignorsWarning names the assignors of a list that cannot run here, or returns "".
func assignorsWarning(list string) string {
	unknown := slices.DeleteFunc(SplitList(list), func(given string) bool { return builtInAssignors[given] != "" })
	if len(unknown) == 0 {
		return ""
	}
	return fmt.Sprintf("%s names %s, which this server does not have; groups use %s",
		assignorsSetting, strings.Join(unknown, ","), strings.Join(resolveAssignors(list), ","))
}
