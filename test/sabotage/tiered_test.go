package sabotage

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const remotePackage = "node/storage/remote"

var (
	bucketSimulation = guard{remotePackage, "TestEveryTieredOffsetStaysReadable"}
	backup           = guard{remotePackage, "TestALeaderFromABackupChangesNothingInTheBucket"}
)

// tieringSabotages share one build. In wrong, BROKEN is true only while that sabotage is tried.
var tieringSabotages = []sabotage{
	{
		name: "rule 1, write no claim after the first manifest", file: "writer.go",
		right: "b := w.p.bucket\n\tif err := b.store.Put(ctx, b.manifestKey(tier.Name{Epoch: w.epoch})",
		wrong: "b := w.p.bucket\n\tif BROKEN && w.newest != nil && w.newest.name.Sequence > 0 {\n} else if err := b.store.Put(ctx, b.manifestKey(tier.Name{Epoch: w.epoch})",
		by:    bucketSimulation, complaint: "is lost",
	},
	{
		name: "rule 2, send other bytes after a failure", file: "writer.go",
		right: "if w.pending != nil {", wrong: "if BROKEN { w.pending = nil }\nif w.pending != nil {",
		by: bucketSimulation, complaint: "is lost",
	},
	{
		name: "rule 3, count a manifest that is not the newest name", file: "writer.go",
		right: "if !listing.Counts(name) {", wrong: "if !BROKEN && !listing.Counts(name) {",
		by: bucketSimulation, complaint: "is lost",
	},
	{
		name: "rule 4, go on below a higher epoch", file: "writer.go",
		right: "seen.listing.Fences(w.epoch); ok {", wrong: "seen.listing.Fences(w.epoch); ok && !BROKEN {",
		by: backup, complaint: "has changed the bucket",
	},
	{
		name: "rule 4, build on a manifest that does not agree", file: "writer.go",
		right: "if !seen.Agrees(state) {", wrong: "if !BROKEN && !seen.Agrees(state) {",
		by: backup, complaint: "has changed the bucket",
	},
	{
		name: "rule 5, sweep the objects of later epochs", file: "trash.go",
		right: "w.base.Orphans(names, w.epoch)", wrong: "w.base.Orphans(names, w.epoch+map[bool]int32{true: 1000}[BROKEN])",
		by: bucketSimulation, complaint: "its slice (is deleted|cannot be read)",
	},
	{
		name: "rule 6, delete segments for a manifest that does not count", file: "follow.go",
		right: "if err != nil || !counts {", wrong: "if err != nil || !counts && !BROKEN {",
		by: bucketSimulation, complaint: "has deleted it, and no manifest that counts has it",
	},
	{
		name: "let the log win", file: "recover.go",
		right: "if w.base.Wins(state)", wrong: "if !BROKEN && w.base.Wins(state)",
		by: bucketSimulation, complaint: "serves without what the bucket has",
	},
	{
		name: "give a dropped slice no grace", file: "grace.go",
		right: "if lengthMs == 0 {", wrong: "if BROKEN || lengthMs == 0 {",
		by: bucketSimulation, complaint: "after it was dropped",
	},
	{
		name: "end a grace by the clock of the node", file: "grace.go",
		right: "return entries[i].Modified,", wrong: "if BROKEN { entries[i].Modified = time.Now() }\nreturn entries[i].Modified,",
		by: bucketSimulation, complaint: "after it was dropped",
	},
	{
		name: "forget a conflict with its leader", file: "conflict.go",
		right: "if listedID != id {", wrong: "if BROKEN || listedID != id {",
		by: guard{remotePackage, "TestACopyStaysAwayFromTheBucketUntilAPersonActs"}, complaint: "the leader reports",
	},
	{
		name: "take any bucket for that of the cluster", file: "marker.go",
		right: "missing = key", wrong: "if !BROKEN { missing = key }",
		by: guard{remotePackage, "TestABrokerWithAnotherBucketSaysSoAndWritesNothing"}, complaint: "has written",
	},
}

func TestSabotageOfTieringIsCaught(t *testing.T) {
	testkit.NeedSoak(t)
	dir := filepath.Join(testkit.Root(), "internal", remotePackage)
	binary := filepath.Join(t.TempDir(), "remote.test")
	build := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", switchedOverlay(t, dir), "-o", binary)
	build.Dir = dir
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	for _, s := range tieringSabotages {
		t.Run(s.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), binary, "-test.run", "^"+s.by.test+"$")
			cmd.Dir = dir
			// The simulation ends with the first seed that fails.
			cmd.Env = append(os.Environ(), "SABOTAGE="+s.name, "TESTKIT_SEED=1", "SOAK_CHECKS=1000")
			s.mustFail(t, cmd)
		})
	}
}

// switchedOverlay returns the path of a file for -overlay that has all tieringSabotages.
func switchedOverlay(t *testing.T, dir string) string {
	t.Helper()
	sources := map[string]string{
		filepath.Join(dir, "sabotage.go"): "package remote\nimport \"os\"\nvar sabotage = os.Getenv(\"SABOTAGE\")\n",
	}
	for _, s := range tieringSabotages {
		path := filepath.Join(dir, s.file)
		if sources[path] == "" {
			sources[path] = readSource(t, path)
		}
		s.wrong = strings.ReplaceAll(s.wrong, "BROKEN", fmt.Sprintf("(sabotage == %q)", s.name))
		sources[path] = s.apply(t, sources[path])
	}
	return overlayOf(t, sources)
}
