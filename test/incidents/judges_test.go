package incidents

import (
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

// judges has a row for each file of internal/cli that can end a command with a verdict. It names
// the questions by which TestHiddenPartsGiveTheTrueVerdictOrUndecided asks that command.
var judges = map[string][]string{
	"change/place.go":         {"change grow", "change remove-node"},
	"change/plan.go":          kindsOfChange(),
	"change/run.go":           kindsOfChange(),
	"change/verify.go":        {"change verify"},
	"cluster/describe.go":     {"cluster describe"},
	"cluster/moves.go":        {"cluster moves"},
	"cluster/unregister.go":   {"cluster unregister"},
	"evidence/diff.go":        {"evidence diff"},
	"evidence/take.go":        {"evidence take"},
	"group/list.go":           {"group list"},
	"group/print.go":          {"group describe"},
	"group/queue.go":          {"queue describe"},
	"lines/conclude.go":       {"lines"},
	"offsets/offsets.go":      {"offsets"},
	"offsets/position.go":     {"offsets --save", "offsets --from"},
	"quarantine/command.go":   {"quarantine list"},
	"quarantine/selection.go": {"quarantine list"},
	"reconcile/command.go":    {"reconcile --sent", "reconcile --effects", "reconcile --pair", "reconcile --keys"},
	"schema/check.go":         {"schema check"},
	"schema/change.go":        {"schema delete"},
	"topic/describe.go":       {"topic list", "topic describe"},
	"txn/abort.go":            {"txn abort"},
	"txn/list.go":             {"txn list"},
	"why/command.go":          {"why"},
}

// judgedElsewhere are the other such files, each with the test that hides parts from it, or with the
// reason why nothing can be hidden.
var judgedElsewhere = map[string]string{
	"acl/acl.go":           "it judges whether a file can name each ACL, and has them all or none",
	"acl/propose.go":       "TestWhyAsksAllNodesAndSaysWhichItCouldNot in test/access",
	"acl/why.go":           "TestWhyAsksAllNodesAndSaysWhichItCouldNot in test/access",
	"bench/consume.go":     "it measures, and gives up on a log that ends early",
	"consume/run.go":       "it prints records, and gives up on a log that ends early",
	"consume/share.go":     "the same, for a share group that does not finish",
	"disk/list.go":         "TestListNeverPassesOverWhatItDidNotSee beside it, and TestMovesAndRacks in test/cluster",
	"disk/move.go":         "it reads one broker, and acts only on a whole reading",
	"drill/command.go":     "it judges a rehearsal with clients of its own: drill_test.go in this package",
	"exporter/command.go":  "TestAHiddenPartNeverGivesAFalsePass in test/views",
	"logdump/command.go":   "it reads files, and no cluster",
	"mirror/check.go":      "TestMirrorCommandsPassAHealthyMirrorAndNeverOneThatIsHidden in this package",
	"mirror/skip.go":       "the same",
	"mirror/status.go":     "the same",
	"mirror/verify.go":     "the same",
	"mirror/failover.go":   "TestFailOverWithoutTheSourceAndReverse in test/mirror",
	"mirror/reverse.go":    "the same",
	"outbox/status.go":     "it reads one database and no cluster, and fails if any of its queries does",
	"remote/check.go":      "TestAStoreThatFailsAtAnyMomentLeavesACheckUndecided in internal/ops/remote",
	"remote/delete.go":     "TestRemoteCommandsPassAHealthyBucketAndDeleteNothingOnAPartialView in this package",
	"remote/list.go":       "the same",
	"remote/repair.go":     "the same",
	"remote/restore.go":    "TestARestoreFitsTheTopicToItsClusterAndNoticesAnotherBucket in test/tiered",
	"roll/features.go":     "TestNoNodeStopsOnAPartialView in internal/cli",
	"roll/maystop.go":      "the same",
	"roll/roll.go":         "the same",
	"roll/shrink.go":       "the same",
	"roll/upgrade.go":      "TestRollingUpgradeFromLevel0AndBack in test/releases",
	"schema/copy.go":       "it reads two registries and no cluster: TestRecordsGoInAndComeOut in internal/cli has ones that fail",
	"security/finish.go":   "TestNodeThatWasNotAskedNeverLetsSecurityPassOrFinish in test/nodes",
	"security/status.go":   "the same",
	"quarantine/change.go": "gaps_test.go beside it",
}

// kindsOfChange leaves out those that need a second cluster. Parts are hidden from them by
// TestACutoverAndItsRollbackStopAtWhatWouldBeLostOrRepeated in test/mirror.
func kindsOfChange() (names []string) {
	for _, kind := range staged.Kinds() {
		if kind.Rules().Direction == 0 {
			names = append(names, "change "+string(kind))
		}
	}
	return names
}

func mustBeAsked() []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(judges))...))))
}

func TestEveryJudgingCommandHasPartsHiddenFromIt(t *testing.T) {
	judging := regexp.MustCompile(`\bapp\.(Undecided|Finding|Inconclusive)\(|\ba\.End(Listing)?\(`)
	commands, found := os.DirFS("../../internal/cli"), map[string]bool{}
	err := fs.WalkDir(commands, ".", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || path == "app/verdict.go" {
			return err
		}
		text, err := fs.ReadFile(commands, path)
		if found[path] = judging.Match(text); found[path] && judges[path] == nil && judgedElsewhere[path] == "" {
			t.Errorf("internal/cli/%s gives a verdict: add a question to questions_test.go, and a row to judges", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range slices.Concat(slices.Collect(maps.Keys(judges)), slices.Collect(maps.Keys(judgedElsewhere))) {
		if !found[path] {
			t.Errorf("internal/cli/%s gives no verdict: remove its row", path)
		}
	}
}
