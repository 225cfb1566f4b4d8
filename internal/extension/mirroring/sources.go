package mirroring

import (
	"maps"
	"slices"
)

// SourceTag is the tagged field of DescribeLogDirs that asks a broker whether it can use the client file of a source.
// The request has the name of the source. The response has the reason why not, or is empty. Apache Kafka and older
// releases respond without the field.
const SourceTag = 10_090

// UnableBrokers returns, in order, the brokers that must not get a mirror's replicas. lacking has an entry for every
// live broker, with the sources whose client files it cannot use. A source that no broker can use does not count,
// because a move cannot make its mirrors any worse.
func UnableBrokers(lacking map[int32][]string) []int32 {
	usable := func(source string) bool {
		for _, sources := range lacking {
			if !slices.Contains(sources, source) {
				return true
			}
		}
		return false
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(lacking)), func(id int32) bool { return !slices.ContainsFunc(lacking[id], usable) })
}
