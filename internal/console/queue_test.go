package console

import (
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/survey"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
	"github.com/tidemark-io/tidemark/internal/ops/watch"
)

func TestTheNumbersOfAQueueOnApacheKafkaAreExact(t *testing.T) {
	end := boundary.At(9)
	v := survey.View{Group: "resize", Lines: []line.Line{line.Judge(line.Reading{Facts: line.Facts{
		Group: "resize", Topic: "jobs", State: "Stable", LogStart: boundary.At(0), HighWatermark: end, LastStable: end,
		Committed: end, Queue: &line.Queue{Unfinished: boundary.At(0)},
	}}, line.Options{})}}
	v.CommittedPerSec = new(2.0)
	d := queuePage{groupPage: groupPage{Group: watch.Group{View: v}, Unseen: v.Verdict().Gaps()}}
	var out strings.Builder
	if err := templates()["queue"].ExecuteTemplate(&out, "content", frame{page: page{Data: d}}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"Lag (unfinished)</dt><dd>0", "Finished or expired/s</dt><dd>2", "does not report archived records",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the page lacks %q:\n%s", want, &out)
		}
	}
}
