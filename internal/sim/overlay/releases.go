package overlay

// releaseEdits let a node behave like an older release towards its peers and clients. They switch off what later releases
// have added for failed replicas. All other code is today's.
var releaseEdits = []edit{
	// Release 0.8.0 added the health report.
	{"extension/replicahealth/report.go", "\tif !r.Known {\n", "if !r.Known || simRunsUpTo(7) {\n"},
	{"extension/replicahealth/report.go", "\tif len(b) < headerBytes ||", "$0 simRunsUpTo(7) ||"},

	{"extension/replicahealth/report.go", "if d.Contained {", "if d.Contained && !simRunsUpTo(8) {"},
	{"extension/replicahealth/report.go", "flags&containedBit != 0", "$0 && !simRunsUpTo(8)"},
	{"extension/replicahealth/requests.go", "if r.Isolated {", "if r.Isolated && !simRunsUpTo(8) {"},
	{"extension/replicahealth/requests.go", "isolatedTag.In(&req.UnknownTags)", "$0 && !simRunsUpTo(8)"},
	{"node/metadata/lifecycle/broker.go", "if b.opts.LagTimeMaxMs > 0 {", "if b.opts.LagTimeMaxMs > 0 && !simRunsUpTo(8) {"},
	{"node/handlers/metadata.go", "ImageOffsetTag.Or(&req.UnknownTags, -1) >= 0", "$0 && !simRunsUpTo(8)"},
	{"node/server/broker.go", "go b.watchMetadata(b.background)", "if !simRunsUpTo(8) { $0 }"},
	{"node/replica/replaced.go", "\tvar replaced []*Partition\n", "if simRunsUpTo(8) { return }; $0"},
	{"node/replica/metadata.go", "m.expectFollowers(st.ISR)", "if !simRunsUpTo(8) { $0 }"},
	{"node/replica/partition/health.go", "failure := h.Report.Failure(h.Dir)", "$0; if simRunsUpTo(8) { failure = replicahealth.None }"},
	{"node/replica/partition/role.go", "c.backdateLag(nowMs, &r)", "if !simRunsUpTo(8) { $0 }"},
	{"node/replica/partition/role.go", "r.forgetCatchingUp()", "if !simRunsUpTo(8) { $0 }"},
	{"node/metadata/controller/failures.go", "func (c *Core) mayHaveToEvict() bool {", "$0 if simRunsUpTo(8) { return false }"},
	{"node/metadata/controller/failures.go", "if nowMs < c.evictions.nextMs {", "if nowMs < c.evictions.nextMs || simRunsUpTo(8) {"},
	{"node/metadata/controller/failures.go", "mayFenceHung(id int32, nowMs int64) bool {", "$0 if simRunsUpTo(8) { return c.simFencingHelps(id) }"},
}

const releaseFile = `package %s

import simprobe "github.com/tidemark-io/tidemark/internal/sim/probe"

func simRunsUpTo(minor int) bool { return simprobe.RunsUpTo(minor) }
`
