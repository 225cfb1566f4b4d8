package overlay

// These rules are about what a node derives from its logs, and about seeking in them.
func init() {
	Sabotages = append(Sabotages,
		Sabotage{"stale-producers", Rule, "keep the producers of the batches that a truncation has removed", []edit{
			{"storage/producerstate/manager.go", "if logEnd == m.EndOffset() {", "if logEnd == m.EndOffset() || BROKEN && logEnd < m.EndOffset() {"},
			{"storage/log/producers.go", "if p.partial {\n\t\tp.SetEndOffset(none)", "if p.partial && !BROKEN {\n\t\tp.SetEndOffset(none)"},
		}},
		Sabotage{"no-lag", Rule, "compact records that are younger than min.compaction.lag.ms", []edit{
			{"storage/cleaner/plan.go", "dirty && s.Policy.MinLagMs > 0 &&", "$0 !BROKEN &&"},
		}},
		Sabotage{"no-restarted", Rule, "leave the restarted replicas out of a snapshot", []edit{
			{"metadata/image/write.go", "if len(p.Restarted) > 0 {", "if len(p.Restarted) > 0 && !BROKEN {"},
		}},
		Sabotage{"last-write-decides", Rule, "fsync the metadata log only if the last write of a group has entries", []edit{
			{"metadata/quorum/writer.go", "\t\tif len(w.entries) > 0 {", "appended = appended && !BROKEN\n$0"},
		}},
		Sabotage{"next-batch", Rule, "begin a read from the bucket one offset late", []edit{
			{"replica/tiered_read.go", "got, err = tiered.Read(in)", "if BROKEN && in.StartOffset%8 == 7 { in.StartOffset++ }\n$0"},
		}},
		Sabotage{"early-epoch-end", Rule, "tell a consumer the last offset of a leader epoch as its end", []edit{
			{"replica/offsets.go", "res.LeaderEpoch, res.EndOffset = v.log.EndOffsetForEpoch(q.LeaderEpoch)", "$0\nif BROKEN { res.EndOffset-- }"},
		}},
		Sabotage{"local-time", Rule, "look a time up only in the local segments", []edit{
			{"replica/tiered_read.go", "if s.tiered == nil || s.start >= s.local ||", "$0 BROKEN ||"},
		}},
	)
	needs["stale-producers"] = "theme=diverging-logs nodes=3"
	needs["no-lag"] = "topic:table table-a.compaction-lag table-b.compaction-lag"
	needs["no-restarted"] = "nodes=3 power-cut-of-all"
	needs["last-write-decides"] = "nodes=3 metadata-changes"
	needs["next-batch"] = "theme=gentle single-node topic:archive"
	needs["early-epoch-end"] = "nodes=3 lookups"
}
