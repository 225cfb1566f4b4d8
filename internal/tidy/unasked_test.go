package tidy

import (
	"go/ast"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const unaskedPage = "docs/reference/unasked.md"

// unaskedActs has two tests for each row of that page, as the name of a function or the path of a script. In the first,
// something that looks like the cause must not set the act off. In the second, the cause hits all nodes at once.
var unaskedActs = []struct{ act, lookAlike, allAtOnce string }{
	{"Runs without a data directory", "TestANodeOfAClusterRefusesToRunWithoutTheDiskOfAnOnlyCopy", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Formats an empty directory", "TestABrokerFormatsNoEmptyDiskThatHadAnOnlyCopy", "noNodeMendsWhatAllLack"},
	{"Copies the replicas of a disk that is gone", "replicasThatDoNotFitWaitForTheirDisk", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Exits, and takes a former disk back at its next start", "TestOnlyAnotherDirectoryIDPassesForAMount", "allNodesExitUnderAMount"},
	{"Keeps an only replica offline", "TestAPartitionThatIsMovedByHandKeepsItsLeaderAndItsLogStart", "allBrokersKeepAnOnlyReplicaOffline"},
	{"Chooses between two logs of a partition", "TestNoStartChoosesBetweenTwoLogsWithoutProof", "allNodesSetASecondLogAside"},
	{"Replaces its metadata log", "TestDamageBelowTheSnapshotCostsNothing", "noNodeMendsWhatAllLack"},
	{"Writes `meta.properties` again", "TestNoMetaPropertiesAreWrittenForTheLogsOfAnotherNode", "noNodeMendsWhatAllLack"},
	{"Distrusts an old copy of a disk", "TestOnlyACopyThatHasMissedARunIsDistrusted", "secondDisksAreOlder"},
	{"Refuses to start open", "TestOnlyTheLossOfAllSecurityKeepsANodeFromStarting", "TestAllNodesRefuseToStartOpenAndComeBackSecured"},
	{"Withholds its vote", "TestNewClusterBeginsWithAMajorityOnTheOperatorsWord", "TestVotersWithPartitionsFoundNoNewCluster"},
	{"Starts again in its process", "TestOnlyAFileThatIsGoneFromASoundDiskStartsANodeAgain", "allNodesStartAgainForARemovedSegment"},
	{"Sets batches aside after a crash", "TestHoleBetweenSegmentsAtRecovery", "TestTornPageTakesOnlyItsPartitionOffline"},
	{"Sets truncated records aside", "TestPropertyCommittedRecordsOutliveAWrongLeader", "TestAllFollowersSetTheirOwnRecordsAsideAfterAnUncleanElection"},
	{"Keeps committed records, and stops following", "TestDeposedLeaderReplacesItsRecord", "TestAllFollowersKeepCommittedRecordsUntilTheLongestLogLeads"},
	{"Scrubs its closed segments", "TestScrubTakesNoReadErrorForDamage", "TestScrubMendsAllReplicasAtOnce"},
	{"Refuses damaged records, and copies them from another replica", "TestHarmlessHolesAreNotReportedWithoutTheSummary", "TestCompactedFollowerKeepsWhatItsLeaderCannotReplace"},
	{"Joins parts of two compacted logs", "internal/node/replica/mend/testdata/copy_must_fit", "internal/node/replica/mend/testdata/all_replicas_have_gaps"},
	{"Hands over a compacted log", "TestCompactedLogIsCopiedIfOnlyTheCleanedVersionFits", "TestLeaderThatCannotMendHandsOverOnlyToEnoughWholeReplicas"},
	{"Copies a compacted log anew", "internal/node/replica/partition/testdata/follower_may_miss_deletions", "TestFollowerThatBeginsAgainSetsAsideWhatItsLeaderLacks"},
	{"Keeps tombstones", "TestALeaderKeepsTombstonesAsSoonAsItsISRHasShrunk", "allReplicasKeepTombstonesForOneThatIsAway"},
	{"Deletes nothing by a clock or a default", "TestASettingOfTheWholeClusterNeedsNoVoteAndRaisesNoAlarm", "TestInATieNobodyDeletes"},
	{"Refuses records before a disk is full", "TestRecordsStopAtTheLimit", "TestFullDisks"},
	{"Hands over on a full disk", "internal/node/replica/partition/testdata/hand_over", "TestFullDisks"},
	{"Holds producers and followers back", "TestABurstBelowTheLimitHoldsNobodyBack", "TestAllBrokersThatAreOverloadedSlowTheProducerAndKeepTheirLeaders"},
	{"Asks to be fenced", "TestADiskThatEndsOtherWritesIsBusyAndDoesNotHang", "allDisksHang"},
	{"Takes a stalled follower out of the ISR", "TestFollowerThatMovesOnOtherPartitionsIsNotStalled", "TestEnoughFollowersStayInSyncWhenAllStall"},
	{"Lets the replicas of a slow disk give way", "TestOnlyALastingDelayIsReportedAndItEndsWithoutWrites", "TestPropertyAReplicaGivesWayOnlyToEnoughBetterOnes"},
	{"Hands over when no follower reaches it", "TestALeaderThatMayNotBeTheCauseStays", "TestALeaderThatMayNotBeTheCauseStays"},
	{"Fences a broker at once", "TestProber", "allBrokersAreFencedForTheirClosedPorts"},
	{"Fences a silent broker early", "TestBrokerThatWaitsForItsAnswerIsNotSilent", "TestSilence"},
	{"Asks its followers before it answers, and applies no retention", "TestOnlyReplicaNeedsNoLease", "TestAllLeadersServeWithoutALeaseWhileTheirFollowersFetch"},
	{"Elects another replica than the last leader", "internal/node/metadata/controller/testdata/elections_new_disk", "internal/node/metadata/controller/testdata/elections_restarted"},
	{"Gives preferred partitions back within seconds", "internal/node/metadata/controller/testdata/returning_leaders", "internal/node/metadata/controller/testdata/returning_leaders_all"},
	{"Moves the replicas of a dead broker", "TestNoBrokerIsReplacedDuringARoll", "TestOnlyAMinorityIsReplaced"},
	{"Throttles a reassignment", "TestLeaderDoesNotThrottleAFollowerThatHasCaughtUp", "allBrokersThrottleAMove"},
	{"Registers again", "TestReplacedBrokerDoesNotTakeItsIDBack", "allBrokersRegisterAgain"},
	{"Ends a hanging transaction", "TestLongTransactionDoesNotHang", "allBrokersEndHangingTransactions"},
	{"Commits the start of a new partition", "allCoordinatorsCommitANewPartitionOnlyForItsReaders", "allCoordinatorsCommitANewPartitionOnlyForItsReaders"},
	{"Uploads and deletes nothing", "TestAMarkerSettingFromAnotherClusterIsReplaced", "TestNoRecordLeavesTheDisksWhileTheBucketHasVanished"},
	{"Writes a manifest again", "TestAFirstUploadWithoutItsManifestIsNoDamage", "allLeadersWriteTheirManifestsAgain"},
	{"Writes its history", "TestAnEmptiedDirectoryStaysEmpty", "TestTheHistoryHasAnUncleanElectionAndItsCost"},
	{"Refuses a new group", "TestAFloodOfGroupsLeavesRoomForThoseThatExist", "TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew"},
	{"Refuses a new transactional id", "TestOnlyNewTransactionalIDsAreRefusedForMemory", "TestTransactionalIDsThatFillAllBrokersExpireWithoutARestart"},
	{"Refuses a new topic or partition", "TestPartitionsAreRefusedForTheNodeThatLacksMemory", "TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew"},
	{"Refuses a producer's first batch for a partition", "TestNewProducersWriteWhileGroupsFillTheMemory", "TestProducersSurviveAFailoverWhileAllNodesAreFull"},
	{"Forgets the quietest producers of a partition", "TestMoreBatchesThanTheLimitOfProducersForgetNobody", "TestAllReplicasForgetProducersAndStillKnowTheLatest"},
	{"Lets a new client wait, or resets it", "TestIdleClientsAreServedWhileMemoryIsFree", "TestFollowersAndToolsGetInWhileClientsFillAllNodes"},
	{"Closes a slow connection", "TestAnIdleServerWaitsForSlowClients", "TestAllBrokersCloseSilentConnectionsForAProducer"},
}

func TestEachUnaskedActHasItsTwoTests(t *testing.T) {
	base, files := loadAll(t)
	functions := functionsOfTests(files)
	var tied []string
	for _, row := range unaskedActs {
		tied = append(tied, row.act)
		for _, test := range []string{row.lookAlike, row.allAtOnce} {
			script, err := os.Stat(filepath.Join(base, test))
			if !functions[test] && (err != nil || script.IsDir()) {
				t.Errorf("%q names %q, which does not exist", row.act, test)
			}
		}
	}
	if diff := cmp.Diff(listedActs(t, base), tied); diff != "" {
		t.Errorf("the rows of %s (-) and of unaskedActs (+) differ:\n%s", unaskedPage, diff)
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

// listedActs returns the first column of the page's table, without links.
func listedActs(t *testing.T, base string) (acts []string) {
	text, err := os.ReadFile(filepath.Join(base, unaskedPage))
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(text), "|---|---|---|\n")
	for row := range strings.Lines(table) {
		cells := strings.Split(strings.Trim(row, "| \n"), " | ")
		if len(cells) != 3 {
			t.Errorf("this row lacks its cause or its bound: %s", row)
		}
		acts = append(acts, strings.ReplaceAll(linkTarget.ReplaceAllString(cells[0], ""), "[", ""))
	}
	return acts
}
