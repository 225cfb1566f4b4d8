package evidence

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/sharereport"
	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/ops/cover"
	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// withQueue returns an evidence whose group is a queue. Without notes, it is one of Apache Kafka.
func withQueue(start int64, notes *sharereport.Notes) *Evidence {
	const end = 1423
	e, at := healthy(), boundary.At
	q := &line.Queue{Unfinished: at(end - start)}
	if notes != nil {
		q.Report = &sharereport.Report{Start: start, Delivered: start, End: end, Waiting: end - start, Notes: notes}
	}
	e.Groups[0].Lines[0] = line.Judge(line.Reading{
		Facts: line.Facts{
			Group: "billing", Topic: "orders", Partition: 2, State: "Stable", LogStart: at(0), HighWatermark: at(end),
			LastStable: at(end), Committed: at(start), Queue: q,
		},
		Effect: at(start), UncommittedMs: at(99_000), UnreadMs: at(99_000),
	}, line.Options{NowMs: 99_000, StalledMs: line.DefaultStalledMs})
	return e
}

func TestAQueuePassesOnlyIfItsLossesInBetweenWereSeen(t *testing.T) {
	type notes = sharereport.Notes
	noGroup := healthy()
	noGroup.Groups = nil
	named := withQueue(1423, nil)
	named.Manifest.Groups = []string{"billing"}
	trimmed := func(logStart int64) *Evidence {
		e := withQueue(1423, nil)
		e.Groups[0].Lines[0].LogStart = boundary.At(logStart)
		return e
	}
	for name, c := range map[string]struct {
		before, after *Evidence
		want          cover.Outcome
	}{
		"counted":                        {withQueue(1000, &notes{}), withQueue(1423, &notes{GivenUp: 1}), cover.Pass},
		"on Apache Kafka":                {withQueue(1000, nil), withQueue(1423, nil), cover.Pass},
		"named on Apache Kafka":          {withQueue(1000, nil), named, cover.Undecided},
		"retention behind it":            {withQueue(1000, nil), trimmed(1000), cover.Pass},
		"retention may have passed it":   {withQueue(1000, nil), trimmed(1001), cover.Undecided},
		"new, and retention at work":     {noGroup, trimmed(1001), cover.Undecided},
		"at rest on Apache Kafka":        {withQueue(1423, nil), withQueue(1423, nil), cover.Pass},
		"new on Apache Kafka":            {noGroup, withQueue(1423, nil), cover.Pass},
		"moved to Apache Kafka":          {withQueue(1000, &notes{}), withQueue(1423, nil), cover.Pass},
		"moved here at once":             {withQueue(1000, nil), withQueue(1423, &notes{Inherited: true, CompleteFrom: 1000}), cover.Pass},
		"moved here, and expired":        {withQueue(1000, nil), withQueue(1423, &notes{Inherited: true, CompleteFrom: 1000, Expired: 1}), cover.Fail},
		"moved here later":               {withQueue(1000, nil), withQueue(1423, &notes{Inherited: true, CompleteFrom: 1001}), cover.Undecided},
		"moved here long ago":            {withQueue(1000, &notes{Inherited: true, CompleteFrom: 9}), withQueue(1423, &notes{Inherited: true, CompleteFrom: 9}), cover.Pass},
		"reset to the end":               {withQueue(1000, &notes{}), withQueue(1423, &notes{CompleteFrom: 1423}), cover.Undecided},
		"reset, and finished once again": {withQueue(1000, &notes{GivenUp: 2}), withQueue(1423, &notes{}), cover.Undecided},
	} {
		compared := Compare(c.before, c.after)
		if checks, _ := cover.Seen(compared); Judge(compared).Outcome() != c.want {
			t.Errorf("%s: %s, want %s\n%s", name, Judge(compared).Outcome(), c.want, texts(checks))
		}
	}
}
