package suite

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/report"
)

func runRows(t *testing.T, o Options, todo ...row) *Run {
	t.Helper()
	old := rows
	defer func() { rows = old }()
	rows = todo
	o.Dir, o.Root, o.Save = t.TempDir(), t.TempDir(), func(*report.Results) error { return nil }
	r := testRun(o)
	r.Out.Box, r.Out.Settings = map[string]string{}, map[string][]string{}
	r.All()
	return r
}

// TestRowThatHangsIsGivenUp: what it has measured stays, its process is killed, what it reports
// afterwards is dropped, and the next row runs.
func TestRowThatHangsIsGivenUp(t *testing.T) {
	old := patience
	defer func() { patience = old }()
	hanging, ended := make(chan struct{}), make(chan struct{})
	patience = func(_ Options, row string) time.Duration {
		if row != "hangs" {
			return time.Hour
		}
		<-hanging
		return time.Millisecond
	}
	r := runRows(t, Options{Budget: time.Hour},
		row{name: "hangs", share: 1, f: func(r *Run) error {
			defer close(ended)
			r.add(report.Series{Row: "before"}, 1)
			child := exec.Command("sleep", "600")
			if err := child.Start(); err != nil {
				t.Error(err)
			}
			close(hanging)
			child.Wait()
			r.add(report.Series{Row: "too late"}, 1)
			return nil
		}},
		row{name: "next", share: 1, f: func(r *Run) error {
			<-ended
			r.add(report.Series{Row: "next"}, 1)
			return nil
		}})
	var got []string
	for _, s := range r.Out.Series {
		got = append(got, s.Row)
	}
	if !slices.Equal(got, []string{"before", "next"}) || len(r.Out.Failed) != 1 || !strings.HasPrefix(r.Out.Failed[0], "hangs: given up") {
		t.Errorf("series %v, failed %v", got, r.Out.Failed)
	}
}

// TestBriefRun: only rows with goals get all rounds, and a row that would not end in time makes
// room for a shorter one.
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
	r := runRows(t, Options{Brief: true, Pairs: 3, Budget: briefTime("replicas") - time.Second}, counted("replicas"), counted("balance"), counted("fetch"))
	if !slices.Equal(ran, []string{"balance", "fetch", "fetch", "fetch"}) || r.Out.Absent["replicas"] == "" {
		t.Errorf("ran %v, left out %v", ran, r.Out.Absent)
	}
}

// TestKafkaMakesRoomForLaterRows: only as long as the time is short.
func TestKafkaMakesRoomForLaterRows(t *testing.T) {
	r := testRun(Options{Brief: true, Rows: []string{"sasl-ssl", "logins", "balance"}})
	needed := briefTime("sasl-ssl") + leastTime("logins") + briefTime("balance")
	r.end = time.Now().Add(needed - time.Second)
	if !r.withoutKafka("sasl-ssl") || r.withoutKafka("balance") {
		t.Error("with too little time, sasl-ssl must run without Kafka, and balance has no other form")
	}
	r.end = time.Now().Add(needed + time.Hour)
	if r.withoutKafka("sasl-ssl") {
		t.Error("Kafka is left out although there is time")
	}
}
