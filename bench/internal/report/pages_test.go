package report

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/tidemark-io/tidemark/bench/internal/peer"
)

const (
	root    = "../../../"
	runPage = "bench/results/published.md"
)

var productionTail = headline(16, "p99")

func readFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(root + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func put(r *Results, k key, system string, values ...float64) {
	for _, v := range values {
		r.Add(Series{Row: k.row, Case: k.what, Metric: k.metric, Unit: "u", System: system, Less: k.metric != "throughput"}, v)
	}
}

func wantLines(t *testing.T, text string, lines ...string) {
	t.Helper()
	for _, want := range lines {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

func TestPagesHaveTheFiguresOfThePublishedRun(t *testing.T) {
	for _, name := range publishedRuns {
		results := "bench/results/" + name + ".json"
		run, err := ReadJSON(root + results)
		if name != briefRun && errors.Is(err, os.ErrNotExist) { // then the page must have no figures of it
			run, err = &Results{}, nil
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, page := range Pages {
			text := readFile(t, page.Path)
			want, _, err := page.Fill(text, "bench/results/"+name+".md", run)
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(want, text); diff != "" {
				t.Errorf("%s: run \"go run ./bench/cmd/bench readme %s\":\n%s", page.Path, results, diff)
			}
		}
	}
}

func TestSizingShowsThroughputPerCore(t *testing.T) {
	r := &Results{}
	put(r, headline(16, ProductionCPU), peer.Strict, 20, 25, 50)
	wantLines(t, fillAll(t, r)[2], "up to 16 KiB | 40.0 |")
}

func TestPagesShowWhatARunHasAndNameWhatItLacks(t *testing.T) {
	r := &Results{Box: map[string]string{"CPU": "2 × X", "disk": "xfs /dev/x"}}
	put(r, lastingRate, peer.Kafka, 1000, 2000, 4000)
	put(r, lastingRate, peer.Replicated, 2000, 4000, 8000)
	put(r, lastingRate, peer.Strict, 500, 1000, 2000)
	put(r, promiseRate, peer.Kafka, 20, 20, 20)
	put(r, promiseRate, peer.Strict, 200, 200, 200)
	put(r, productionTail, peer.Kafka, 2, 2, 2)
	put(r, productionTail, peer.Replicated, 1, 1, 1)
	put(r, productionTail, peer.Strict, 3, 3, 3)
	put(r, diskRate, peer.Disk, 300)
	page := Pages[1]
	text, missing, err := page.Fill(readFile(t, page.Path), runPage, r)
	if err != nil {
		t.Fatal(err)
	}
	wantLines(t, text, "MB/s | 2,000 | 4,000 | **1,000** |", "| 20.0 |  | 200 |", "| 2.00 | 1.00 | **3.00** |",
		"(../../"+runPage+")", "2 cores (X) and xfs", "300 MB/s")
	if strings.Contains(text, "| an idle node") || !strings.Contains(strings.Join(missing, "\n"), "an idle node") {
		t.Errorf("%s must leave out the idle node and say so, but misses %q", page.Path, missing)
	}
}

func TestTheREADMEQuotesThreeReplicasAndMarksWhatKafkaWins(t *testing.T) {
	r := &Results{}
	for _, k := range []key{zonesLatency, zonesToSix.cost(BrokerMemory)} {
		put(r, k, peer.Kafka, 4, 4, 4)
		put(r, k, peer.Replicated, 3, 3, 3)
		put(r, k, peer.Strict, 5, 5, 5)
	}
	wantLines(t, fillAs(t, Tools, r)[0], "|---|\n| Their memory afterwards (Kafka has 1 GB heaps), MiB | 4.00 | 3.00 | **5.00** |\n| Three replicas: mean",
		"(bench/results/"+Tools+".md)")
}

func fillAll(t *testing.T, r *Results) []string {
	t.Helper()
	return fillAs(t, briefRun, r)
}

func fillAs(t *testing.T, name string, r *Results) (texts []string) {
	t.Helper()
	for _, page := range Pages {
		text, _, err := page.Fill(readFile(t, page.Path), "bench/results/"+name+".md", r)
		if err != nil {
			t.Fatal(err)
		}
		texts = append(texts, text)
	}
	return texts
}

// TestPagesAndGoalsAgree: by the median of the rounds' ratios, which is 1.5, Kafka would win on one page only.
func TestPagesAndGoalsAgree(t *testing.T) {
	r := &Results{}
	put(r, productionTail, peer.Kafka, 4, 8, 10)
	put(r, productionTail, peer.Replicated, 6, 7, 15)
	texts := fillAll(t, r)
	wantLines(t, texts[1], "| 8.00 | 7.00 |  |")
	wantLines(t, r.Markdown(), "| 0.88 (0.88–1.50) |", "p99 in production, Java, lz4, 16 KiB, `replicated`, times Kafka | at most 1 | 0.88 | yes |")
}

func TestPagesMarkAFigureOfTooFewRounds(t *testing.T) {
	r := &Results{}
	put(r, productionTail, peer.Kafka, 2, 2, 2)
	put(r, productionTail, peer.Strict, 4, 4)
	texts := fillAll(t, r)
	wantLines(t, texts[1], "| 2.00 |  | **4.00** (2 of 3 rounds) |")
}

func TestPagesSayWhichMeasureFailed(t *testing.T) {
	r := &Results{}
	put(r, productionTail, peer.Kafka, 2, 2, 2)
	const notice = "Measurements that failed are left out"
	if text := fillAll(t, r)[1]; strings.Contains(text, notice) {
		t.Errorf("nothing failed, but the page says so:\n%s", text)
	}
	r.Failed = []string{"production is void: Tidemark strict: a | b\nthe node's log"}
	if text := fillAll(t, r)[1]; !strings.Contains(text, notice) || strings.Contains(text, "is void") {
		t.Errorf("the page must mention the failure, but not quote the harness:\n%s", text)
	}
}

func TestPageWithoutItsMarksIsRefused(t *testing.T) {
	page := Pages[1]
	for _, text := range []string{"no marks", strings.ReplaceAll(readFile(t, page.Path), endMark, "") + endMark} {
		if _, _, err := page.Fill(text, runPage, &Results{}); err == nil {
			t.Errorf("a page of %d bytes was taken", len(text))
		}
	}
}

func TestRunEndsWithTheGoalsOfItsRows(t *testing.T) {
	r := &Results{}
	zones, oneNode := key{ToolsZones, LargeToSix, Produced}, key{Tools, LargeToOne, Produced}
	for _, k := range []key{zones, oneNode} {
		put(r, k, peer.Floor, 40)
		put(r, k, peer.FloorInMemory, 100)
		put(r, k, peer.Strict, 30)
	}
	put(r, zones, peer.Replicated, 50)
	put(r, idleMemory, peer.Strict, 16)
	_, goals, _ := strings.Cut(r.Markdown(), "\n## Goals\n")
	wantLines(t, goals,
		"three zones, 1 KiB, 6 partitions, `strict`, times the floor | at least 0.7 | 0.75 | yes |",
		"`replicated`, times the floor without a disk | at least 0.7 | 0.50 | **no** |",
		"one node, 1 KiB, 1 partition, `strict`, times the floor | at least 0.9 | 0.75 | **no** |",
		"6 partitions, `strict`, times Kafka | at least 1 |  | not measured |",
		"MiB | at most 32 | 16.0 | yes |",
	)
	if strings.Contains(goals, Compaction) {
		t.Errorf("a goal of a row that did not run:\n%s", goals)
	}
}

func TestARunFillsOnlyThePartsOfItsName(t *testing.T) {
	r := &Results{}
	put(r, key{Tools, EndToEnd, MeanLatency}, peer.Strict, 11111)
	put(r, key{Rabbit, Serial, "p50"}, peer.NATSAlways, 22222)
	put(r, lastingRate, peer.Strict, 33333)
	figures := map[string]string{Tools: "11,111", Rabbit: "22,222", briefRun: "33,333"}
	for name := range figures {
		text := fillAs(t, name, r)[1]
		for owner, figure := range figures {
			if has := strings.Contains(text, figure); has != (owner == name) {
				t.Errorf("published as %s, the page has the figure of %s: %v", name, owner, has)
			}
		}
	}
	if _, _, err := Pages[0].Fill(readFile(t, Pages[0].Path), "bench/results/latest.md", r); err == nil {
		t.Error("a run of another name was taken")
	}
}

func TestProductionIsComparedWithKafkaAndTheFloor(t *testing.T) {
	r := &Results{}
	small := key{Production, ProductionCase(peer.Java, "lz4", 16), ProductionCPU}
	large := key{Production, ProductionCase(peer.Java, "lz4", 256), ProductionCPU}
	put(r, small, peer.Kafka, 100)
	put(r, small, peer.Replicated, 40)
	put(r, small, peer.Strict, 40)
	put(r, large, peer.Strict, 6)
	put(r, large, peer.Floor, 2)
	wantLines(t, r.Markdown(),
		"| strict × the floor |",
		"Java, lz4, 16 KiB, `replicated`, times Kafka | at most 1 | 0.40 | yes |",
		"Java, lz4, 16 KiB, `strict`, times Kafka | at most 1 | 0.40 | yes |",
		"| 3.00 (3.00–3.00) |",
	)
}

func TestATailThatVariesSeveralfoldShowsItsRangeAndHasNoRatio(t *testing.T) {
	r := &Results{}
	put(r, productionTail, peer.Kafka, 10, 20, 29)
	put(r, productionTail, peer.Replicated, 4, 5, 6)
	put(r, productionTail, peer.Strict, 7, 8, 21)
	wantLines(t, r.Markdown(), "| 5.00 | 7.00–21.0 | 20.0 | 0.25 (0.21–0.40) |  |")
	texts := fillAll(t, r)
	wantLines(t, texts[1], "| 20.0 | 5.00 | 7.00–21.0 |")

	r.series(productionTail, peer.Kafka).Values[2] = 30
	wantLines(t, r.Markdown(), "| 5.00 | 7.00–21.0 | 10.0–30.0 |  |  |", "p99 in production, Java, lz4, 16 KiB, `replicated`, times Kafka | at most 1 |  | not measured |")
	wantLines(t, fillAll(t, r)[1], "| 10.0–30.0 | 5.00 | 7.00–21.0 |")
}
