package telemetry

import (
	"compress/gzip"
	"io"
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// scrapeLines returns the sorted lines of a page, without those of the process, which change.
func scrapeLines(t *testing.T, h http.Handler, acceptEncoding string) (lines []string, packed bool) {
	t.Helper()
	req, page := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil), httptest.NewRecorder()
	req.Header.Set("Accept-Encoding", acceptEncoding)
	h.ServeHTTP(page, req)
	var body io.Reader = page.Body
	var err error
	if packed = page.Header().Get("Content-Encoding") == "gzip"; packed {
		if body, err = gzip.NewReader(body); err != nil {
			t.Fatal(err)
		}
	}
	text, err := io.ReadAll(body)
	if err != nil || !strings.HasPrefix(page.Header().Get("Content-Type"), "text/plain; version=0.0.4") {
		t.Fatalf("%v, %v", page.Header(), err)
	}
	return slices.DeleteFunc(slices.Sorted(strings.Lines(string(text))), func(line string) bool {
		return strings.HasPrefix(line, "go_") || strings.HasPrefix(line, "process_")
	}), packed
}

func TestScrapeHasTheLinesThatTheLibraryWouldWrite(t *testing.T) {
	odd := New("1")
	odd.CollectPartitions(func() iter.Seq[PartitionSample] {
		return slices.Values([]PartitionSample{{Topic: "a\"b\\c\nd", Leader: -1, HasLog: true, HighWatermark: 1<<53 - 1, SizeBytes: 1e6}})
	})
	for _, r := range []*Registry{filled(), odd} {
		want, _ := scrapeLines(t, promhttp.HandlerFor(r.Gatherer(), promhttp.HandlerOpts{}), "")
		for accept, wantPacked := range map[string]bool{"": false, "gzip": true, "zstd, gzip; q=0.5": true, "gzip;q=0.0": false} {
			got, packed := scrapeLines(t, newScraper(r), accept)
			if d := cmp.Diff(want, got); d != "" || packed != wantPacked {
				t.Errorf("with Accept-Encoding %q, gzip is %v:\n%s", accept, packed, d)
			}
		}
	}
}

// The library takes about ten allocations for each series.
func TestScrapeAllocatesLittleForEachPartition(t *testing.T) {
	const partitions, series = 1000, 11
	samples := make([]PartitionSample, partitions)
	for i := range samples {
		samples[i] = PartitionSample{Topic: "t", Partition: int32(i), Replicas: []int32{1}, HasLog: true}
	}
	r := New("1")
	r.CollectPartitions(func() iter.Seq[PartitionSample] { return slices.Values(samples) })
	s, req := newScraper(r), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil)
	if n := testing.AllocsPerRun(1, func() { s.ServeHTTP(httptest.NewRecorder(), req) }); n > 3*partitions*series {
		t.Errorf("%.0f allocations for %d series", n, partitions*series)
	}
}
