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

// untested stands for a test that nobody has written yet. untestedCount may only fall.
const (
	untested      = ""
	untestedCount = 10
)

// unaskedActs has two tests for each row of that page, as the name of a function or the path of a script. In the first,
// something that looks like the cause must not set the act off. In the second, the cause hits all nodes at once.
var unaskedActs = []struct{ act, lookAlike, allAtOnce string }{
	{"Runs without a data directory", "TestANodeOfAClusterRefusesToRunWithoutTheDiskOfAnOnlyCopy", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Formats an empty directory", "TestABrokerFormatsNoEmptyDiskThatHadAnOnlyCopy", "noNodeMendsWhatAllLack"},
	{"Copies the replicas of a disk that is gone", "replicasThatDoNotFitWaitForTheirDisk", "TestBrokersThatAllLackADiskWaitForItAndLoseNothing"},
	{"Exits, and takes a former disk back at its next start", "TestAMountPointThatWasOnceFormattedDoesNotPassForItsDisk", "allNodesExitUnderAMount"},
	{"Keeps an only replica offline", "TestAPartitionThatIsMovedByHandKeepsItsLeaderAndItsLogStart", "TestAnOnlyReplicaThatALateMountHidesDoesNotBeginAgain"},
	{"Chooses between two logs of a partition", "TestNoStartChoosesBetweenTwoLogsWithoutProof", "allNodesSetASecondLogAsideAndRemoveIt"},
	{"Replaces its metadata log", "TestDamageBelowTheSnapshotCostsNothing", "noNodeMendsWhatAllLack"},
	{"Writes `meta.properties` again", "TestDirectoryOfAnotherNodeIsRefused", "noNodeMendsWhatAllLack"},
	{"Distrusts an old copy of a disk", "TestOnlyACopyThatHasMissedARunIsDistrusted", "secondDisksAreOlder"},
	{"Withholds its vote", "TestNewClusterBeginsWithAMajorityOnTheOperatorsWord", "TestVotersWithPartitionsFoundNoNewCluster"},
	{"Starts again in its process", "TestOnlyAFileThatIsGoneFromASoundDiskStartsANodeAgain", "allNodesStartAgainForARemovedSegment"},
	{"Removes a stray directory", "TestAReturningBrokerRemovesOnlyTheStraysThatAnotherReplicaHas", "allNodesSetASecondLogAsideAndRemoveIt"},
	{"Sets batches aside after a crash", "TestHoleBetweenSegmentsAtRecovery", "TestTornPageTakesOnlyItsPartitionOffline"},
	{"Sets truncated records aside", "TestPropertyCommittedRecordsOutliveAWrongLeader", untested},
	{"Keeps committed records, and stops following", "TestDeposedLeaderReplacesItsRecord", untested},
	{"Scrubs its closed segments", "TestScrubTakesNoReadErrorForDamage", "TestScrubMendsAllReplicasAtOnce"},
	{"Verifies what it has sent", "TestOnlyAReaderThatIsStuckAtDamageGetsItReported", "TestNewFollowerMakesTheOthersMendTheirFlippedBits"},
	{"Refuses damaged records, and copies them from another replica", "TestScrubOnlyReportsDamageOfAnOnlyReplica", "TestCompactedFollowerKeepsWhatItsLeaderCannotReplace"},
	{"Hands over a compacted log", "TestCompactedLogIsCopiedIfOnlyTheCleanedVersionFits", "TestLeaderThatCannotMendHandsOverOnlyToEnoughWholeReplicas"},
	{"Copies a compacted log anew", "internal/node/replica/partition/testdata/follower_may_miss_deletions", "TestFollowerThatBeginsAgainSetsAsideWhatItsLeaderLacks"},
	{"Keeps tombstones", "TestALeaderKeepsTombstonesAsSoonAsItsISRHasShrunk", untested},
	{"Deletes nothing by a clock or a default", "TestASettingOfTheWholeClusterNeedsNoVoteAndRaisesNoAlarm", "TestInATieNobodyDeletes"},
	{"Refuses records before a disk is full", "TestRecordsStopAtTheLimit", "TestAFullDiskCanBeFreed"},
	{"Hands over on a full disk", "internal/node/replica/partition/testdata/hand_over", "TestFullDisks"},
	{"Asks to be fenced", "TestHangingFsync", "allDisksHang"},
	{"Takes a stalled follower out of the ISR", "TestFollowerThatMovesOnOtherPartitionsIsNotStalled", "internal/node/replica/partition/testdata/strict_stalled_followers"},
	{"Fences a broker at once", "TestProber", "TestKills"},
	{"Fences a silent broker early", "TestBrokerThatWaitsForItsAnswerIsNotSilent", "TestSilence"},
	{"Asks its followers before it answers, and applies no retention", "TestOnlyReplicaNeedsNoLease", untested},
	{"Elects another replica than the last leader", "internal/node/metadata/controller/testdata/elections_new_disk", "internal/node/metadata/controller/testdata/elections_restarted"},
	{"Gives preferred partitions back within seconds", "internal/node/metadata/controller/testdata/returning_leaders", "internal/node/metadata/controller/testdata/returning_leaders_all"},
	{"Moves the replicas of a dead broker", "TestNoBrokerIsReplacedDuringARoll", "TestOnlyAMinorityIsReplaced"},
	{"Throttles a reassignment", "TestLeaderDoesNotThrottleAFollowerThatHasCaughtUp", untested},
	{"Registers again", "TestReplacedBrokerDoesNotTakeItsIDBack", "TestUnregisterBroker"},
	{"Ends a hanging transaction", "TestLongTransactionDoesNotHang", untested},
	{"Commits the start of a new partition", "TestNewPartitionsAreNotSkipped", untested},
	{"Uploads and deletes nothing", "TestAMarkerSettingFromAnotherClusterIsReplaced", "TestABucketWithoutAMarkerGetsOneOnlyWhereTheRecordsAre"},
	{"Writes a manifest again", "TestAFirstUploadWithoutItsManifestIsNoDamage", untested},
	{"Refuses a new group", "TestAFloodOfGroupsLeavesRoomForThoseThatExist", "TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew"},
	{"Refuses a new transactional id", "TestOnlyNewTransactionalIDsAreRefusedForMemory", "TestTransactionalIDsThatFillAllBrokersExpireWithoutARestart"},
	{"Refuses a new topic or partition", "TestPartitionsAreRefusedForTheNodeThatLacksMemory", "TestGroupsThatFillAllBrokersLockOutOnlyWhatIsNew"},
	{"Refuses a producer's first batch for a partition", "TestNewProducersWriteWhileGroupsFillTheMemory", "TestProducersSurviveAFailoverWhileAllNodesAreFull"},
	{"Forgets the quietest producers of a partition", "TestAProducerThatWroteOnceIsSmall", untested},
	{"Lets a new client wait, or resets it", "TestIdleClientsAreServedWhileMemoryIsFree", "TestFollowersAndToolsGetInWhileClientsFillAllNodes"},
	{"Closes a slow connection", "TestAnIdleServerWaitsForSlowClients", untested},
}

func TestEachUnaskedActHasItsTwoTests(t *testing.T) {
	base, files := loadAll(t)
	functions := functionsOfTests(files)
	var tied []string
	lacking := 0
	for _, row := range unaskedActs {
		tied = append(tied, row.act)
		for _, test := range []string{row.lookAlike, row.allAtOnce} {
			_, noScript := os.Stat(filepath.Join(base, test))
			switch {
			case test == untested:
				lacking++
			case !functions[test] && noScript != nil:
				t.Errorf("%q names %s, which does not exist", row.act, test)
			}
		}
	}
	if lacking != untestedCount {
		t.Errorf("%d tests are lacking, and untestedCount is %d: a new act needs both", lacking, untestedCount)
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
