package config

import (
	"slices"
	"strconv"
	"strings"
)

// ThrottledReplicas is the value of leader.replication.throttled.replicas or its twin for followers,
// in one spelling. It is a string so that a TopicConfig stays small and comparable.
type ThrottledReplicas string

const allReplicas ThrottledReplicas = "*"

func parseThrottledReplicas(v string) ThrottledReplicas {
	items := SplitList(v)
	if slices.Contains(items, string(allReplicas)) {
		return allReplicas
	}
	var b strings.Builder
	for _, item := range items {
		left, right, _ := strings.Cut(item, ":")
		partition, err1 := strconv.ParseInt(left, 10, 32)
		broker, err2 := strconv.ParseInt(right, 10, 32)
		if err1 == nil && err2 == nil { // a larger number names no replica
			b.WriteString(replicaEntry(partition, broker))
		}
	}
	return ThrottledReplicas(b.String())
}

func replicaEntry(partition, broker int64) string {
	return "<" + strconv.FormatInt(partition, 10) + ":" + strconv.FormatInt(broker, 10) + ">"
}

// Has reports whether the list names the replica of a partition on a broker.
func (t ThrottledReplicas) Has(partition, broker int32) bool {
	return t == allReplicas || t != "" && strings.Contains(string(t), replicaEntry(int64(partition), int64(broker)))
}

// optionalLong converts a number for a field that is nil while the setting has no value.
var optionalLong = parsed(func(v string) (*int64, error) {
	n, err := strconv.ParseInt(trim(v), 10, 64)
	return &n, err
})
