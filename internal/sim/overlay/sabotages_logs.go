package overlay

// These rules are about what a node derives from its logs, and about seeking in them.
func init() {
	Sabotages = append(Sabotages,
		Sabotage{"stale-producers", Rule, "keep the producers of the batches that a truncation has removed", []edit{
			{"storage/producerstate/manager.go", "if logEnd == m.EndOffset() {", "if logEnd == m.EndOffset() || BROKEN && logEnd < m.EndOffset() {"},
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
		Sabotage{"unsettled-abort", Rule, "trust a transaction index that a recovery has cut and not fsynced", []edit{
			{"storage/segment/recover.go", "\ts.txnDirty = true\n\tif err := s.txns.Recover(s.next); err != nil {\n\t\treturn err\n\t}\n", "$0if BROKEN { return nil }\n"},
			{"storage/segment/sync.go", "\t\t_, err := s.SyncAborted()\n", "if BROKEN { return nil }\n$0"},
			{"storage/segment/aborted.go", "s.aborted.unchecked = true", "s.aborted.unchecked = !BROKEN"},
		}},
		Sabotage{"local-time", Rule, "look a time up only in the local segments", []edit{
			{"replica/tiered_read.go", "if s.tiered == nil || s.start >= s.local ||", "$0 BROKEN ||"},
		}},
	)
}
