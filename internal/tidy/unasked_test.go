package tidy

import (
	"go/ast"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const actionsPage = "docs/reference/automatic-actions.md"

// automaticActions has two tests for each row of that page, as the name of a function or the path of a script. In the
// first, something that only looks like the trigger must not cause the action. In the second, all nodes trigger at once.
var automaticActions = []struct{ action, lookAlike, allAtOnce string }{
	// Leadership and failover
	{"Fences a dead broker early", "TestBrokerThatWaitsForItsAnswerIsNotSilent", "allBrokersAreFencedForTheirClosedPorts"},
	{"Takes an unhealthy replica out of the ISR", "TestOnlyALastingDelayIsReportedAndItEndsWithoutWrites", "allDisksHang"},
	{"Transfers leadership", "TestALeaderThatMayNotBeTheCauseStays", "TestFullDisks"},
	{"Restores preferred leaders within seconds", "internal/node/metadata/controller/testdata/returning_leaders", "internal/node/metadata/controller/testdata/returning_leaders_all"},
	{"Confirms its leadership with followers, and pauses retention", "TestOnlyReplicaNeedsNoLease", "TestAllLeadersServeWithoutALeaseWhileTheirFollowersFetch"},
	{"Elects a replica other than the last leader", "internal/node/metadata/controller/testdata/elections_new_disk", "internal/node/metadata/controller/testdata/elections_restarted"},
	{"Re-registers", "TestReplacedBrokerDoesNotTakeItsIDBack", "allBrokersRegisterAgain"},

	// Protecting and repairing records
	{"Saves records in a stray directory before it truncates", "TestHoleBetweenSegmentsAtRecovery", "TestAllFollowersSetTheirOwnRecordsAsideAfterAnUncleanElection"},
	{"Keeps committed records, and stops following", "TestDeposedLeaderReplacesItsRecord", "TestAllFollowersKeepCommittedRecordsUntilTheLongestLogLeads"},
	{"Scrubs its logs", "TestScrubTakesNoReadErrorForDamage", "TestScrubMendsAllReplicasAtOnce"},
	{"Repairs a log from other replicas", "TestHarmlessHolesAreNotReportedWithoutTheSummary", "TestCompactedFollowerKeepsWhatItsLeaderCannotReplace"},
	{"Re-copies a compacted log", "internal/node/replica/partition/testdata/follower_may_miss_deletions", "TestFollowerThatBeginsAgainSetsAsideWhatItsLeaderLacks"},
	{"Retains tombstones", "TestALeaderKeepsTombstonesAsSoonAsItsISRHasShrunk", "allReplicasKeepTombstonesForOneThatIsAway"},
	{"Suspends deletion", "TestASettingOfTheWholeClusterNeedsNoVoteAndRaisesNoAlarm", "TestInATieNobodyDeletes"},
	{"Keeps a missing config line", "TestOnlyALostLineThatKeptMoreStaysInForce", "TestAMissingRetentionLineDeletesNothingUntilAShorterOneIsSet"},
	{"Ignores a clock jump", "TestACorrectionOfTheClockIsNoJump", "TestAJumpOfAllClocksDeletesNothingUntilItIsAccepted"},
	{"Keeps old committed offsets", "TestAnOffsetOutlivesTheDefaultRetentionWhileItsNextRecordExists", "TestAllOldOffsetsExpireWhenGroupsFillTheMemory"},
	{"Ends a hanging transaction", "TestLongTransactionDoesNotHang", "allBrokersEndHangingTransactions"},
	{"Rewinds groups", "TestACrashRewindsOnlyWhereRecordsAreLost", "allCoordinatorsRewindAfterPartitionsWereEmptied"},
	{"Completes a schema's deletion", "TestOnlyADeletedKeyGetsTombstones", "TestAllBrokersFindAMissingTombstoneAndOneWritesIt"},
	{"Commits the start offset of a new partition", "allCoordinatorsCommitANewPartitionOnlyForItsReaders", "allCoordinatorsCommitANewPartitionOnlyForItsReaders"},

	// Startup and lost disks
	{"Starts without a data directory", "TestANodeOfAClusterRefusesToRunWithoutTheDiskOfAnOnlyCopy", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Formats an empty disk, or takes the original back", "TestABrokerFormatsNoEmptyDiskThatHadAnOnlyCopy", "allNodesExitUnderAMount"},
	{"Rebuilds its metadata log or `meta.properties`", "TestNoMetaPropertiesAreWrittenForTheLogsOfAnotherNode", "noNodeMendsWhatAllLack"},
	{"Re-replicates a lost disk", "replicasThatDoNotFitWaitForTheirDisk", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Keeps an only replica offline", "TestAPartitionThatIsMovedByHandKeepsItsLeaderAndItsLogStart", "allBrokersKeepAnOnlyReplicaOffline"},
	{"Chooses between duplicate logs", "TestNoStartChoosesBetweenTwoLogsWithoutProof", "allNodesSetASecondLogAside"},
	{"Distrusts a stale disk", "TestOnlyACopyThatHasMissedARunIsDistrusted", "secondDisksAreOlder"},
	{"Restarts in-process", "TestOnlyAFileThatIsGoneFromASoundDiskStartsANodeAgain", "allNodesStartAgainForARemovedSegment"},
	{"Withholds its vote", "TestNewClusterBeginsWithAMajorityOnTheOperatorsWord", "TestVotersWithPartitionsFoundNoNewCluster"},
	{"Refuses to start unsecured", "TestOnlyTheLossOfAllSecurityKeepsANodeFromStarting", "TestAllNodesRefuseToStartOpenAndComeBackSecured"},
	{"Restricts its directories", "TestASharedDirectoryStaysOpenAndOnlyItsLogsAreClosed", "TestOtherUsersCannotReadDataOrABucketOnDisk"},

	// Reassignments
	{"Moves a dead broker's replicas", "TestNoBrokerIsReplacedDuringARoll", "TestOnlyAMinorityIsReplaced"},
	{"Throttles a reassignment", "TestLeaderDoesNotThrottleAFollowerThatHasCaughtUp", "allBrokersThrottleAMove"},

	// Disk space, memory and connections
	{"Rejects writes before a disk is full", "TestRecordsStopAtTheLimit", "TestFullDisks"},
	{"Applies backpressure", "TestABurstBelowTheLimitHoldsNobodyBack", "TestAllBrokersThatAreOverloadedSlowTheProducerAndKeepTheirLeaders"},
	{"Rejects new topics, partitions, groups, transactional ids, producers and connections", "TestAFloodOfGroupsLeavesRoomForThoseThatExist", "TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew"},
	{"Evicts a partition's least recent producers", "TestMoreBatchesThanTheLimitOfProducersForgetNobody", "TestAllReplicasForgetProducersAndStillKnowTheLatest"},
	{"Closes a slow connection", "TestAnIdleServerWaitsForSlowClients", "TestAllBrokersCloseSilentConnectionsForAProducer"},
	{"Writes its history", "TestAnEmptiedDirectoryStaysEmpty", "TestTheHistoryHasAnUncleanElectionAndItsCost"},

	// Tiered storage
	{"Suspends uploads and deletions", "TestAMarkerSettingFromAnotherClusterIsReplaced", "TestNoRecordLeavesTheDisksWhileTheBucketHasVanished"},
	{"Stays out of the bucket", "TestARestartIsNoCopy", "TestAllBrokersOfACopyStayOutOfTheBucketUntilAPersonActs"},
	{"Rewrites a manifest", "TestAFirstUploadWithoutItsManifestIsNoDamage", "allLeadersWriteTheirManifestsAgain"},
	{"Bypasses the bucket in replication", "TestOneSlowOrBusyRequestIsNoFailure", "TestReplicationThroughTheBucketSurvivesItsFaultsAndKills"},
	{"Deletes replication packs", "TestOnlyOldPacksAreDeleted", "TestOnlyOldPacksAreDeleted"},
}

func TestEachAutomaticActionHasItsTwoTests(t *testing.T) {
	base, files := loadAll(t)
	functions := functionsOfTests(files)
	var tied []string
	for _, row := range automaticActions {
		tied = append(tied, row.action)
		for _, test := range []string{row.lookAlike, row.allAtOnce} {
			script, err := os.Stat(filepath.Join(base, test))
			if !functions[test] && (err != nil || script.IsDir()) {
				t.Errorf("%q names %q, which does not exist", row.action, test)
			}
		}
	}
	if diff := cmp.Diff(listedActions(t, base), tied); diff != "" {
		t.Errorf("the rows of %s (-) and of automaticActions (+) differ:\n%s", actionsPage, diff)
	}
}

func functionsOfTests(files []*file) map[string]bool {
	names := map[string]bool{}
	for _, f := range files {
		for _, d := range f.tree.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && f.test {
				names[fn.Name.Name] = true
			}
		}
	}
	return names
}

// listedActions returns the first column of the page's tables, without links.
func listedActions(t *testing.T, base string) (actions []string) {
	text, err := os.ReadFile(filepath.Join(base, actionsPage))
	if err != nil {
		t.Fatal(err)
	}
	for row := range strings.Lines(string(text)) {
		if !strings.HasPrefix(row, "| ") || strings.HasPrefix(row, "| action |") {
			continue
		}
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		if len(cells) != 3 {
			t.Errorf("this row lacks its trigger or its limits: %s", row)
		}
		actions = append(actions, strings.ReplaceAll(linkTarget.ReplaceAllString(cells[0], ""), "[", ""))
	}
	return actions
}
