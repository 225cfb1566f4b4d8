package sim

// unreachable is a group of marks that no run can reach, with the reason.
type unreachable struct {
	reason string
	marks  []string
}

// outOfReach has the marks for which the long search does not fail. A branch that is merely rare does not belong here.
// It needs a fault or a workload that leads to it.
var outOfReach = []unreachable{
	{"only a bug leads here: a second writer of a coordinator's log, a record that its own writer refuses, or a torn transaction", []string{
		"coordinator/runtime/shard.go:restart:NotCoordinator",
		"coordinator/runtime/transactions.go:appendMarker:NotCoordinator",
		"coordinator/runtime/write.go:flush:NotCoordinator",
		"coordinator/runtime/write.go:flush:NotCoordinator#2",
		"metadata/quorumcontroller/loop.go:replay:NotController",
		"storage/producerstate/rules.go:applyMarker:InvalidTxnState",
		"storage/producerstate/state.go:CompleteTxn:InvalidTxnState",
	}},
	{"only a panic of the raft library leads here", []string{
		"metadata/quorum/announce.go:addLearnerLocked:NotLeaderOrFollower",
	}},
	{"the engine has just checked the same, so a move must remove the follower within that fetch", []string{
		"replica/partition/remote.go:ReplicaFetched:NotLeaderOrFollower",
	}},
	{"a transaction must name 900 KiB of partitions, and no run has so many", []string{
		"coordinator/txn/requests.go:Add:TransactionAbortable#2",
	}},
	{"only a bug leads here: a member of a classic group that is empty or dead", []string{
		"coordinator/group/classic/join.go:joinKnown:UnknownMemberID#2",
		"coordinator/group/classic/sync.go:Heartbeat:UnknownMemberID",
		"coordinator/group/classic/sync.go:checkSync:UnknownMemberID",
	}},
	{"it needs a state that another release has written", []string{
		"coordinator/group/streams/heartbeat.go:plan:FencedMemberEpoch",
		"coordinator/group/consumer/reconcile.go:reconcile:FencedMemberEpoch",
		"coordinator/group/streams/heartbeat.go:Heartbeat:FencedMemberEpoch",
		"coordinator/groupservice/partner.go:readRemote:NotLeaderOrFollower",
		"coordinator/groupservice/strays.go:checkMoved:NotCoordinator",
	}},
	{"it refuses a wrong feature level or address, which no fault can cause, and no run asks for", []string{
		"metadata/controller/features.go:invalidUpdate:InvalidUpdateVersion",
		"metadata/controller/features.go:kraftVersionUpdate:InvalidUpdateVersion",
		"metadata/controller/features.go:metadataVersionUpdate:InvalidUpdateVersion",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#2",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#3",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#4",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#5",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#6",
		"metadata/controller/features.go:updateFeature:InvalidUpdateVersion#7",
		"metadata/controller/ownformats.go:ownFormatsUpdate:InvalidUpdateVersion",
		"metadata/quorum/membership/change.go:Upgrade:InvalidUpdateVersion#2",
	}},
	{"a log must be closed or cut while its leader accepts a loss, and a run accepts one only after its faults", []string{
		"storage/log/accept.go:closeAccepted:NotLeaderOrFollower",
	}},
	{"no topic of a run validates the schemas of its records", []string{
		"replica/produce.go:awaitSchemas:NotEnoughReplicas",
	}},
}
