package config

// brokerMemoryRows are the broker settings of the node's memory.
var brokerMemoryRows = []row{
	{"node.memory.bytes", TypeLong, "-1", readOnly | ours, byName, memorySize, "Memory that the node may use. It lowers the defaults of all memory budgets, and sets Go's soft limit (docs/operations/sizing.md). -1: the node's cgroup limit, if it has one."},
}
