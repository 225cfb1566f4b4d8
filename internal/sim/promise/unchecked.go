package promise

// These promises have no check. docs/development/simulator.md says why.
var (
	_ = list("unused commits and transactional ids expire", "", "")
	_ = list("a tiered topic keeps its retention.bytes", "", "")
	_ = list("a mirror of a compacted topic warns of tombstones that it may have missed", "", "")
	_ = list("a damaged or missing object of a restore point costs only what it held", "", "")
	_ = list("one topic comes back from a restore point", "", "")
)
