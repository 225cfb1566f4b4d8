package overlay

func init() {
	Sabotages = append(Sabotages,
		Sabotage{"serve-damage", Rule, "serve a batch without checking its CRC", []edit{
			{"storage/segment/verify.go", "if err := b.Verify(); err != nil {", "if err := b.Verify(); err != nil && !BROKEN {"},
		}},
		Sabotage{"keep-damage", Rule, "find a damaged batch, and never copy it again", []edit{
			{"storage/log/gaps.go", "if seg.Damaged() && !isKnown &&", "$0 !BROKEN &&"},
		}},
		Sabotage{"pass-damage", Rule, "pass over a batch whose last offset is damaged", []edit{
			{"storage/segment/find.go", "if err == nil && (!ok || p.base > offset) {", "if err == nil && (!ok || p.base > offset) && !BROKEN {"},
		}},
		Sabotage{"no-proof", Rule, "give a final answer without a lease or a proof from the followers", []edit{
			{"replica/lease.go", "if !p.inDoubt(v) {", "if !p.inDoubt(v) || BROKEN {"},
		}},
		Sabotage{"old-heartbeat", Rule, "take the requests of an earlier process of a broker", []edit{
			{"metadata/controller/brokers.go", "if b.Epoch != epoch {", "if b.Epoch != epoch && !BROKEN {"},
		}},
	)
	needs["serve-damage"] = "theme=bad-disks nodes=3 flipped-bits topic:ledger faults-at-once=1 rounds=6"
	needs["no-proof"] = "theme=old-leaders nodes=4 old-leader old-leader-is-alone=true faults-at-once=1 pause-between-faults=1s " +
		"topic:ledger ledger-a.replicas=3 ledger-b.replicas=3 ledger-a.pace=3s ledger-b.pace=3s"
	needs["old-heartbeat"] = "theme=old-leaders old-broker"
}
