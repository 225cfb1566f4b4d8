package report

import (
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

func sample() *Results {
	r := &Results{Date: time.Date(2026, 11, 30, 0, 0, 0, 0, time.UTC), Box: map[string]string{"CPU": "2 × X"},
		Versions: map[string]string{"Apache Kafka": "4.3.1 (Maven)", "Tidemark": "commit abc"}}
	for i, system := range []string{peer.Replicated, peer.Kafka} {
		for round := range 3 {
			r.Add(Series{Row: "produce", Case: "100 B in 64 KiB, 16 p, none", Metric: "throughput", Unit: "MB/s", System: system}, float64((2-i)*(100+round)))
			r.Add(Series{Row: "latency", Case: "1000 msg/s of 100 B", Metric: "p99", Unit: "ms", System: system, Less: true}, float64(3-i))
		}
	}
	return r
}

// TestRatios: a ratio compares values of the same round.
func TestRatios(t *testing.T) {
	r := &Results{}
	for i, v := range []float64{10, 40, 90} {
		r.Add(Series{Row: "produce", System: "a"}, v)
		r.Add(Series{Row: "produce", System: "b"}, float64(10*(i+1)))
	}
	s, ok := Ratio(r.Find("produce", "", "", "a"), r.Find("produce", "", "", "b"))
	if !ok || s != (Spread{Median: 2, Min: 1, Max: 3}) {
		t.Errorf("%+v %v", s, ok)
	}
	if _, ok := Ratio(nil, nil); ok {
		t.Error("a ratio of nothing")
	}
}

func TestIntoReadme(t *testing.T) {
	got, err := IntoReadme("# T\n"+readmeBegin+"old\n"+readmeEnd+"\nrest\n", "bench/results/x", sample())
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"# T\n" + readmeBegin + "| load |", "| produce in 64 KiB batches | 101 MB/s | 2.00 | not measured |",
		"(lower is better) | 2.00 ms | **1.50** | not measured |", "| fetch, 1 MiB a partition | not measured | not measured |",
		"where a figure is bold", "2 cores,\nat commit abc, beside a warm Kafka 4.3.1", "(bench/results/x.md)", readmeEnd + "\nrest\n",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	if strings.Contains(got, "\nold\n") {
		t.Error("the old text is still in it")
	}
	if _, err := IntoReadme("no marks", "x", sample()); err == nil {
		t.Error("a README without marks was taken")
	}
}
