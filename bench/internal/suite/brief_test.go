package suite

import (
	"slices"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/report"
)

func TestBriefRunHasTheQuotedRowsAndNoOther(t *testing.T) {
	var names []string
	for _, row := range testRun(Options{Brief: true}).todo() {
		names = append(names, row.name)
	}
	slices.Sort(names)
	if quoted := report.QuotedRows(); !slices.Equal(names, quoted) || len(names) != len(briefRows) {
		t.Errorf("a brief run has %v of %d planned rows, and the pages quote %v", names, len(briefRows), quoted)
	}
}

func TestBriefRunIsPlannedWithinItsBudget(t *testing.T) {
	var planned time.Duration
	for _, row := range briefRows {
		planned += briefTime(row.name)
	}
	if planned > BriefBudget {
		t.Errorf("the rows take %v of %v", planned, BriefBudget)
	}
}

func TestBriefRunHasThreeRoundsOfEveryRowButFailover(t *testing.T) {
	for _, row := range briefTodo() {
		if rounds := briefly(row.name).rounds; rounds < report.LeastRounds && row.name != "failover" {
			t.Errorf("%s has %d rounds", row.name, rounds)
		}
	}
}

// TestBriefRun: each row gets its own rounds, and one that would not end in time makes room for a shorter one.
func TestBriefRun(t *testing.T) {
	var ran []string
	counted := func(name string) row {
		return row{name: name, share: 1, f: func(r *Run) error {
			for range r.rounds(name, r.o.Pairs) {
				ran = append(ran, name)
			}
			return nil
		}}
	}
	r := runRows(t, Options{Brief: true, Pairs: 3, Budget: briefTime("lasting") - time.Second},
		counted("balance"), counted("failover"), counted("lasting"), counted("fetch"))
	if !slices.Equal(ran, []string{"fetch", "fetch", "fetch", "failover"}) || r.Out.Absent["lasting"] == "" {
		t.Errorf("ran %v, left out %v", ran, r.Out.Absent)
	}
}

// TestKafkaMakesRoomForLaterRows: only as long as the time is short.
func TestKafkaMakesRoomForLaterRows(t *testing.T) {
	r := testRun(Options{Brief: true})
	needed := briefTime("queues") + leastTime("replicas")
	r.end = time.Now().Add(needed - time.Second)
	if !r.withoutKafka("queues") || r.withoutKafka("lasting") {
		t.Error("with too little time, queues must run without Kafka, and lasting has no other form")
	}
	r.end = time.Now().Add(needed + time.Hour)
	if r.withoutKafka("queues") {
		t.Error("Kafka is left out although there is time")
	}
}
