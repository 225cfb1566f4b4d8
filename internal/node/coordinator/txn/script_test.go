package txn

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
)

// Each command prints its answer, the markers that it has sent, and the state of the id. A
// producer is written as {id epoch}.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata/scripts", func(t *testing.T, path string) {
		r := newRig(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			before := len(r.sent)
			out := r.command(t, d)
			for _, x := range r.sent[min(before, len(r.sent)):] {
				out = append(out, fmt.Sprintf("marker %v commit=%v version=%d to broker %d", x.Marker.Producer, x.Marker.Commit, x.Marker.Version, x.Broker))
			}
			state := "unknown"
			if st, ok := r.Describe(id); ok {
				state = fmt.Sprint(st.Status, st.Producer, st.Partitions)
			}
			return strings.Join(append(out, state), "; ")
		})
	})
}

func (r *rig) command(t *testing.T, d *datadriven.TestData) (out []string) {
	num := func(name string, value int64) int64 {
		d.MaybeScanArgs(t, name, &value)
		return value
	}
	p := record.Producer{ID: num("pid", 1), Epoch: int16(num("epoch", 0))}
	grant := func(g Grant) []string { return []string{fmt.Sprint(g.Code.Name(), " ", g.Producer)} }
	switch d.Cmd {
	case "start":
		return grant(r.init(record.NoProducer))
	case "init":
		return grant(r.init(p))
	case "add", "verify":
		for _, code := range do(r, r.Add(r.now, Addition{id, p, partitions(0, int32(num("and", 0)))[:1+min(1, num("and", 0))], d.Cmd == "verify"})) {
			out = append(out, code.Name())
		}
	case "commit", "abort":
		return grant(r.end(p, d.Cmd == "commit", int16(num("version", 0))))
	case "marked":
		r.answerAll()
	case "wait":
		r.pass(1000 * num("s", 0))
	case "feature":
		r.publish(&recordschema.FeatureLevelRecord{Name: image.FeatureTransactionVersion, FeatureLevel: int16(num("version", 0))})
	default:
		t.Fatalf("unknown command %s", d.Cmd)
	}
	return out
}
