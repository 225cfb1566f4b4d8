package schemas

import (
	"bytes"
	"encoding/json"
	"os/exec"
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/schemas"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/avropairs"
)

func TestAvroVerdictsAreThoseOfApachesLibrary(t *testing.T) {
	t.Parallel()
	python, _, ok := testkit.SchemaClients(t)
	if !ok {
		return
	}
	count := 400
	if testkit.Soak() {
		count = 10_000
	}
	pairs := avropairs.Generate(testkit.Seed(t), count)
	input, err := json.Marshal(pairs)
	if err != nil {
		t.Fatal(err)
	}
	judge := exec.CommandContext(t.Context(), python, "testdata/verdicts.py")
	judge.Stdin = bytes.NewReader(input)
	var verdicts []bool
	if err := json.Unmarshal(output(t, judge), &verdicts); err != nil || len(verdicts) != count {
		t.Fatalf("%d verdicts: %v", len(verdicts), err)
	}
	compatible := 0
	for i, pair := range pairs {
		refusal := schemas.CanRead(parseAvro(t, pair.Reader), parseAvro(t, pair.Writer), schemas.Strict)
		if verdicts[i] != (refusal == nil) {
			t.Errorf("reader %s\nwriter %s\nApache's verdict is %t, and our refusal %v", pair.Reader, pair.Writer, verdicts[i], refusal)
		}
		if verdicts[i] {
			compatible++
		}
	}
	t.Logf("%d of %d pairs are compatible", compatible, count)
	if compatible < count/4 || compatible > count*3/4 {
		t.Error("the pairs test one verdict too seldom")
	}
}

func parseAvro(t *testing.T, text string) *schemas.Schema {
	s, err := schemas.Parse(schemas.Source{Text: text})
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return s
}

// output returns the standard output of a program, which must succeed.
func output(t *testing.T, cmd *exec.Cmd) []byte {
	t.Helper()
	var problems bytes.Buffer
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s%s", cmd.Args, err, out, &problems)
	}
	return out
}
