package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

func assignmentTo(replicas, dirs string) string {
	return `{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[` + replicas + `],"log_dirs":[` + dirs + `]}]}`
}

func TestTheSavedOutputOfKafkasToolIsRead(t *testing.T) {
	present, proposed := assignmentTo("1", `"/a"`), assignmentTo("2", `"any"`)
	generated := presentHeading + "\n" + present + "\n\n" + proposedHeading + "\n"
	for text, want := range map[string]string{
		generated + proposed + "\n":                                                           "[2]",
		"\ufeff" + strings.ReplaceAll(generated+proposed, "\n", "\r\n"):                       "[2]",
		presentHeading + "\n\n" + present + "\n\n" + rollbackFooter + " the file\nIt began\n": "[1]",
		generated + "{,": "f, line 5",
		generated:        "it is empty",
		generated + proposed + "\n" + generated + present: "not valid JSON",
		assignmentTo("1,2", `"/a"`):                       "one entry for each replica",
		assignmentTo("1", `"a"`):                          "an absolute path",
	} {
		a, err := ParseAssignment("f", []byte(text))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(a.Partitions[0].Replicas)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %s, want %s", text, got, want)
		}
	}
}

func TestLogDirsOfAReassignmentMoveOnlyWhatIsElsewhere(t *testing.T) {
	place := cluster.TopicPartition{Topic: "t"}
	dirs := []cluster.Dir{
		{Broker: 1, Path: "/a", Sizes: map[cluster.TopicPartition]int64{place: 0}}, {Broker: 1, Path: "/b"},
		{Broker: 2, Path: "/a"}, {Broker: 2, Path: "/b", Cordoned: true},
	}
	for text, want := range map[string]string{
		assignmentTo("1", `"/a/"`):        "[] back to [/a]",
		assignmentTo("1", `"/b"`):         "[{t/0 1 /b false}] back to [/a]",
		assignmentTo("1,2", `"any","/a"`): "[{t/0 2 /a true}] back to [/a any]",
		assignmentTo("1", `"/c"`):         "no such directory",
		assignmentTo("2", `"/b"`):         "offline or cordoned",
		assignmentTo("3", `"/a"`):         "does not tell its directories",
	} {
		a, err := ParseAssignment("f", []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		var p Plan
		var moves []string
		for _, m := range p.moveDirs(a, dirs) {
			moves = append(moves, fmt.Sprintf("{%s %d %s %v}", m.place, m.broker, m.path, m.isNew))
		}
		got := fmt.Sprint(moves, " back to ", withDirs(Assignment{}, a, dirs).Partitions[0].Dirs, p.Blocked)
		if !strings.Contains(got, want) {
			t.Errorf("%s gives %s, want %s", text, got, want)
		}
	}
}
