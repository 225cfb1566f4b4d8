package main

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// TestDemoTidemark and TestDemoKafka run the demo and check the verdicts of each phase.
func TestDemoTidemark(t *testing.T) {
	t.Parallel() // the demo pauses between its phases
	demoTest(t, testkit.StartQuickServer(t).Bootstrap())
}

func TestDemoKafka(t *testing.T) {
	testkit.Need(t, rig.Kafka, false)
	demoTest(t, testkit.StartKafka(t).Bootstrap())
}

// TestDemoLeavesOthersAlone runs the demo on a cluster with another topic "orders", like
// that of the README. Its records must not be quarantined or counted as booked.
func TestDemoLeavesOthersAlone(t *testing.T) {
	addr := testkit.StartQuickServer(t).Bootstrap()
	cl, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: []byte("one")}, &kgo.Record{Topic: topic, Value: []byte("two")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	err = run([]string{"demo", "-bootstrap-server", addr, "-dir", t.TempDir()})
	if err == nil || !strings.Contains(err.Error(), `topic orders holds 2 records that group billing has not read`) || !strings.Contains(err.Error(), "tidemark topic delete orders --yes") {
		t.Errorf("%v", err)
	}
}

func demoTest(t *testing.T, addr string) {
	out, err := example("demo", "-bootstrap-server", addr, "-dir", t.TempDir()).CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Log lines may tell of trouble that is over. What counts is what the commands print.
	logLine := regexp.MustCompile(`(?m)^\d{4}/\d\d/\d\d .*\n`)
	phases := strings.Split(logLine.ReplaceAllString(string(out), ""), "\n== ")[1:]
	if len(phases) != 8 {
		t.Fatalf("%d phases\n%s", len(phases), out)
	}
	const done = `billing +(OK|Idle) +1 +0 `
	for i, words := range [][]string{
		{done, "DONE"},
		{`billing +OK +1 +[1-9]`, "READ"}, // paused at the bound of records
		{"billing +Stalled", "STALLED", `orders/\d +(OK|Idle)`, `key "order-0095"`, "payment provider: 503 for order-0095"},
		{"4 records, 0 handled", "refuses the card of order-0095"},
		{"redriven", done},
		{"billing +No consumers +0 +40 "},
		{"orders/0: 20 records committed but not done", "2 more partitions", "tidemark why"},
		{done, "460 effects, each once"},
	} {
		for _, w := range words {
			if !regexp.MustCompile(w).MatchString(phases[i]) {
				t.Errorf("phase %d lacks %q:\n%s", i+1, w, phases[i])
			}
		}
	}
	for _, i := range []int{0, 4, 7} {
		for _, w := range []string{"Unknown", "Stalled", "not done"} {
			if strings.Contains(phases[i], w) {
				t.Errorf("phase %d has %q:\n%s", i+1, w, phases[i])
			}
		}
	}
}
