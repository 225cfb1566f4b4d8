package change

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
)

func TestDualPublishWarnsOfEventsThatAnInboxWouldApplyTwice(t *testing.T) {
	for _, c := range []struct {
		inOld, inNew      string // ce_source
		atPlan, atPublish bool
	}{
		{"", "", true, true},
		{"shop", "", false, true},
		{"", "shop", true, true},
		{"", "/topics/old", true, false},
		{"shop", "shop", false, false},
	} {
		tools := connect(t, "a")
		adm := kadm.NewClient(tools.Cluster.Client())
		_, err := adm.CreateTopics(t.Context(), 1, 1, nil, "old", "new")
		must(t, err)
		send := func(topic, from string) {
			r := &kgo.Record{Topic: topic, Key: []byte("7"), Headers: []kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: []byte("7")}}}
			if from != "" {
				r.Headers = append(r.Headers, kgo.RecordHeader{Key: "ce_source", Value: []byte(from)})
			}
			must(t, tools.Cluster.Client().ProduceSync(t.Context(), r).FirstErr())
		}
		p := staged.Plan{
			Format: staged.Format, Kind: staged.DualPublish, Cluster: "a", Topic: "old", New: "new", Why: "a test", QuietMs: 1, ID: "key",
		}
		noted := func() bool {
			now, err := Take(t.Context(), &p, tools)
			must(t, err)
			notes, _, err := Try(t.Context(), &p, tools, now)
			must(t, err)
			return strings.Contains(fmt.Sprint(notes), "ce_source")
		}

		send("old", c.inOld)
		if noted() != c.atPlan {
			t.Errorf("%+v: wrong before the producers publish to both", c)
		}
		send("new", c.inNew)
		if noted() != c.atPublish {
			t.Errorf("%+v: wrong once they do", c)
		}
		dir := t.TempDir()
		must(t, Create(dir, p))
		journal := runUntil(t, dir, tools, staged.Stop).Journal
		if last := journal[len(journal)-1]; last.Event != staged.Done || strings.Contains(last.Note, "ce_source") != c.atPublish {
			t.Errorf("%+v: the step ends with %+v", c, last)
		}
	}
}
