package overlay

// The rules of replication through the bucket.
func init() {
	rule := func(name, what, ingredients string, edits ...edit) {
		Sabotages = append(Sabotages, Sabotage{name, Rule, what, edits})
		needs[name] = ingredients + " theme=packs bucket-path nodes=3 fetching-brokers=0 min-pack-bytes=1 bucket-faults-hit=all"
	}
	rule("no-pack-crc", "append from a pack without checking its CRC",
		"racks=0 corrupt-packs",
		edit{"replica/transit/packs.go", "!= part.CRC {", "!= part.CRC && !BROKEN {"})
	rule("old-pointer", "offer the packs of an earlier leader epoch",
		"racks=0 replace-uploader topic:ledger ledger-a.replicas=3 ledger-b.replicas=3",
		edit{"replica/streamer_packs.go", "r.leaderEpoch != e.want.CurrentLeaderEpoch", "$0 && !BROKEN"},
		edit{"replica/packer.go", "r.leaderEpoch != v.LeaderEpoch", "$0 && !BROKEN"})
	// A stalled follower is removed only if the other one keeps up, so that one must be in the leader's rack. A disk that
	// moves on other partitions gets ten times as long, which would hide the first edit, so the second removes that too.
	rule("no-transit-time", "count bucket latency as a follower's stall, whatever its other partitions do",
		"racks=2 bucket-outage outage-first=true outage=hung-bucket "+
			"topic:ledger ledger-a.replicas=3 ledger-a.min-isr=2 ledger-a.durability=strict ledger-a.path=bucket",
		edit{"replica/partition/strict.go", "nowMs+c.cfg.TransitMs", "nowMs+either(BROKEN, 0, c.cfg.TransitMs)"},
		edit{"replica/partition/pace.go", "max(sinceMs, p.movedMs)", "max(sinceMs, either(BROKEN, 0, p.movedMs))"})
	rule("patient-upload", "hold records back for as long as their upload takes",
		"racks=0 bucket-outage outage-first=true outage=hung-bucket long-lag-limit topic:ledger ledger-a.replicas=2 ledger-a.min-isr=2",
		edit{"replica/packer.go", "time.AfterFunc(transit.PutTimeout,", "time.AfterFunc(either(BROKEN, time.Minute, transit.PutTimeout),"},
		edit{"replica/transit/packs.go", "isSettled, err := s.request(ctx, PutTimeout,", "isSettled, err := s.request(ctx, either(BROKEN, time.Minute, PutTimeout),"})
	rule("bypass-for-ever", "never try the bucket again after a failure",
		"racks=0 bucket-outage outage=failing-bucket",
		edit{"replica/transit/service.go", "s.noteFault(err, s.pauses.Next(), true)", "s.noteFault(err, either(BROKEN, time.Hour, s.pauses.Next()), true)"})
	rule("kept-orphans", "leave the packs of a dead broker in the bucket",
		"racks=0 one-stays-down",
		edit{"replica/transit/sweep.go", "&& s.o.SweepsAll()", "$0 && !BROKEN"})
}
