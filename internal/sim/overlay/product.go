package overlay

// productEdits have paths below internal.
var productEdits = []edit{
	{"node/storage/vfs/os.go", "func OS() FS { return osFS{} }", "func OS() FS { return SimDisk() }\nvar SimDisk func() FS"},
	{"bucket/objstore/open.go", "return Directory(osFS{}, at.dir), nil", "return SimBucket(at.dir), nil"},
	{"bucket/objstore/open.go", "\ntype location struct {\n", "\nvar SimBucket func(dir string) Store\n$0"},
	{"node/server/server.go", "\ts.authorizer = handlers.NewAuthorizer(cfg.Authorizer)\n", "SimCreated(s)\n$0"},
	{"node/server/broker.go", "min(network.DescriptorLimit(), 1<<20)", "min(network.DescriptorLimit()*0+SimDescriptors, 1<<20)"},
	{"node/metadata/loader/loader.go", "\nfunc (l *Loader) Image() ", "\nfunc (l *Loader) SimImage() *image.Image { return l.published }\n$0"},
	{"node/handlers/authorizer.go", "\nfunc (a *Authorizer) SetAuditSink(", "\nfunc (a *Authorizer) SimImage() *image.Image { return a.image.Load() }\n$0"},
	{"node/metadata/quorum/fetch.go", "\nfunc (n *Node) Status() ", "\nfunc (n *Node) SimLeads() bool { return n.leading }\n$0"},
	{"node/metadata/quorum/writer.go", "\nfunc (n *Node) Starved() ", "\nfunc (n *Node) SimDurableEnd() int64 { return n.durableEnd.Load() }\n$0"},
	{"node/metadata/quorum/readahead.go", "\tif err == nil && res.Snapshot != nil", "simNoteReadAhead(res); $0"},
	{"node/storage/epochcache/cache.go", "\nfunc (c *Cache) Latest() ",
		"\nfunc (c *Cache) SimEpochAt(offset int64) (int32, bool) { return c.entries.epochForOffset(offset) }\n$0"},
	{"node/storage/log/log.go", "\nfunc (l *Log) EpochForOffset(",
		"\nfunc (l *Log) SimEpochAt(offset int64) (int32, bool) { return l.epochs.SimEpochAt(offset) }\n$0"},
	{"node/storage/log/log.go", "\nfunc (l *Log) LatestEpoch(",
		"\nfunc (l *Log) SimIsLocked() bool { if !l.mu.TryLock() { return true }; l.mu.Unlock(); return false }\n$0"},
	{"node/replica/partition/core.go", "\ntype Core struct {\n",
		"\nfunc (c *Core) SimProposedISR() (isr []int32) { if c.pending != nil { for _, m := range c.pending.sent.ISR { isr = append(isr, m.ID) } }; return isr }\n$0"},
	{"node/replica/fetcher_stream.go", "f.conn.nc.ServesStreams()", "$0 && f.simStreams()"},
	{"node/replica/fetcher_stream.go", "\tf.heard()\n", "f.simFollowed(); $0"},
	{"node/replica/fetcher_stream.go", "s.f.answered(fp, a)", "$0; fp.simAnswered(e)"},
	{"node/replica/packer.go", "< minPackBytes ||", "< min(minPackBytes, simMinPackBytes()) ||"},
	{"node/replica/packer.go", "< minPackBytes && k.sizeBytes+sizeBytes >= minPackBytes", "< simMinPackBytes() && k.sizeBytes+sizeBytes >= simMinPackBytes()"},
	{"node/replica/packer.go", "pk.bucket.MaxPackBytes()", "min($0, simMaxPackBytes())"},
	{"node/replica/streamer.go", "\ts.positions = s.positions[:0]\n", "s.simCheckProof(); $0"},
	{"node/replica/partition/isr.go", "\tc.findStalled(nowMs)\n", "defer c.simCheckFloor(nowMs, c.pending); $0"},
	{"node/metadata/controller/health.go", "others := without(b.isr, b.part.Leader)", "defer b.simCheckTransfer(lacksCommitted); $0"},
	{"node/metadata/controller/heartbeat.go", "\t\t\treturn stateFenced\n", "c.simCheckFencing(req); $0"},
	{"node/metadata/controller/failures.go", "\t\tp.updateLeader(u, k)\n", "before, _ := p.partition(k); $0 p.simCheckEviction(id, k, before);"},
	{"node/metadata/controller/change.go", "\tif slices.Contains(b.targetELR, leader) ||", "b.simCheckElection(leader); $0"},
	{"node/backup/attempt.go", "a.name.TimeMs = time.Now().UnixMilli()", "$0; SimAllHold(a.name.Random, a.brokers)"},
	{"node/backup/attempt.go", "point, shares := a.divide(im)", "SimHasMetadata(a.name.Random, im); $0"},
	{"node/backup/attempt.go", "\ntype attempt struct {\n", "\nvar SimAllHold, SimHasMetadata = func(uint64, []int32) {}, func(uint64, *image.Image) {}; type attempt struct {\n"},
	{"node/storage/scheduler/steps.go", "\ntype CachedFile interface {\n", "\nvar SimDivisor int64 = 1; type CachedFile interface {\n"},
	{"node/storage/scheduler/steps.go", "unwrittenBytes <= minJournalTailBytes", "$0/SimDivisor"},
	{"node/storage/scheduler/steps.go", "stepBytes(), s.roundTailBytes.Load()", "$0/SimDivisor"},
	{"node/storage/scheduler/scheduler.go", "TailBytes() > minJournalTailBytes", "$0/SimDivisor"},
	{"node/storage/scheduler/path.go", "latency/2, minJournalTailBytes, maxJournalTailBytes", "latency/2, minJournalTailBytes/SimDivisor, maxJournalTailBytes/SimDivisor"},
	{"node/storage/scheduler/path.go", "inFlightBytes <=", "SimDivisor*$0"},
	{"node/storage/scheduler/path.go", "tailBytes <= maxBurstTailBytes", "$0/SimDivisor"},
	{"node/storage/scheduler/path.go", "tailBytes <= pipelineBytes", "$0/SimDivisor"},
	{"node/storage/scheduler/window.go", "minWindowBytes, maxBytes)", "minWindowBytes/SimDivisor, maxBytes/SimDivisor)"},
	{"node/storage/scheduler/window.go", "max(minWindowBytes", "$0/SimDivisor"},
	{"node/storage/scheduler/steps.go", "backlogLimit(w.rate)", "$0/SimDivisor/min(SimDivisor, 64)"},
	// A real yield of the processor would only make a busy machine slow.
	{"node/storage/cleaner/yield_linux.go", "_, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0)", "_ = unix.SYS_SCHED_YIELD"},
	// The machine of the simulator may be suspended, but its nodes are not.
	{"node/metadata/lifecycle/suspend_linux.go", "\tif unix.ClockGettime(", "\tif true || unix.ClockGettime("},
}

// productFiles are added from the folder "added".
var productFiles = map[string]string{
	"node/server/sim.go":              "server.go.txt",
	"node/replica/sim.go":             "replica.go.txt",
	"node/storage/log/sim.go":         "log.go.txt",
	"node/replica/partition/sim.go":   "partition.go.txt",
	"node/metadata/controller/sim.go": "controller.go.txt",
	"node/metadata/quorum/sim.go":     "quorum.go.txt",
	"sim/hooks/sim.go":                "hooks.go.txt",
	"sim/hooks/simbackups.go":         "backups.go.txt",
}

// unusedPackage has the SQL drivers of the command line. No run needs them, and they take a minute to compile.
const unusedPackage = "ops/records/ledgersource/drivers"
