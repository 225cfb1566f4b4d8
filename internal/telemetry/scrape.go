package telemetry

import (
	"bufio"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/gzip"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// streamed are the metrics with a series for each partition. The library builds several objects for
// each series and sorts them all before it writes one, which takes more than a GiB for 100,000 partitions.
// So a scrape writes these itself.
type streamed struct {
	metrics  []*metric
	collect  func(emit func(m *metric, v float64, labels ...string))
	registry *prometheus.Registry // has the same series, for Gatherer
}

// streamOnScrape is like onScrape, for very many series. Call it once.
func (r *Registry) streamOnScrape(metrics []*metric, collect func(emit func(m *metric, v float64, labels ...string))) {
	s := &streamed{metrics: metrics, collect: collect, registry: prometheus.NewRegistry()}
	s.registry.MustRegister(newCollector(metrics, nil, collect))
	r.streamed.Store(s)
}

// point is the value of a series. Those of one partition share the text of their labels.
type point struct {
	labels *string
	value  float64
}

// points collects the series by metric, because the format wants those of a metric together.
func (s *streamed) points() map[*metric][]point {
	all := map[*metric][]point{}
	var names, values []string
	text := new("")
	s.collect(func(m *metric, v float64, labels ...string) {
		if !slices.Equal(names, m.labels) || !slices.Equal(values, labels) {
			names, values, text = m.labels, append(values[:0], labels...), new(labelText(m.labels, labels))
		}
		all[m] = append(all[m], point{text, v})
	})
	return all
}

// escapeText escapes a help text, and escapeLabel the value of a label.
var (
	escapeText  = strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace
	escapeLabel = strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`).Replace
)

// labelText returns labels as the library writes them: in braces, and sorted by name.
func labelText(names, values []string) string {
	if len(names) == 0 {
		return ""
	}
	pairs := make([]string, len(names))
	for i, name := range names {
		pairs[i] = name + `="` + escapeLabel(values[i]) + `"`
	}
	slices.Sort(pairs)
	return "{" + strings.Join(pairs, ",") + "}"
}

// write writes the series in Prometheus's text format.
func (s *streamed) write(to io.Writer) error {
	all, w := s.points(), bufio.NewWriterSize(to, 32<<10)
	var b []byte
	for _, m := range s.metrics {
		for i, p := range all[m] {
			if b = b[:0]; i == 0 {
				b = append(b, "# HELP "+m.name+" "+escapeText(m.help)+"\n# TYPE "+m.name+" "+string(m.kind)+"\n"...)
			}
			b = append(append(append(b, m.name...), *p.labels...), ' ')
			b = append(strconv.AppendFloat(b, p.value, 'g', -1, 64), '\n')
			if _, err := w.Write(b); err != nil {
				return err
			}
		}
	}
	return w.Flush()
}

// scraper serves /metrics: first what the library has, then the streamed series. It always answers in
// the text format, which every scraper reads.
type scraper struct {
	r       *Registry
	library http.Handler
	turns   chan struct{}
}

func newScraper(r *Registry) *scraper {
	return &scraper{r: r, turns: make(chan struct{}, maxScrapes), library: promhttp.HandlerFor(r.prom, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes, Timeout: scrapeTimeout,
		ErrorHandling: promhttp.ContinueOnError, // one bad series must not hide the others
	})}
}

// ServeHTTP implements http.Handler.
func (s *scraper) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	select {
	case s.turns <- struct{}{}:
		defer func() { <-s.turns }()
	default:
		http.Error(w, "too many scrapes at once; try again later", http.StatusServiceUnavailable)
		return
	}
	out := &openResponse{ResponseWriter: w, body: w}
	if acceptsGzip(req) {
		packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		defer packed.Close()
		w.Header().Set("Content-Encoding", "gzip")
		out.body = packed
	}
	plain := req.Clone(req.Context())
	plain.Header = http.Header{}
	s.library.ServeHTTP(out, plain)
	if rest := s.r.streamed.Load(); rest != nil && !out.refused {
		_ = rest.write(out.body) // the client has left
	}
}

func acceptsGzip(req *http.Request) bool {
	for coding := range strings.SplitSeq(req.Header.Get("Accept-Encoding"), ",") {
		name, weight, weighted := strings.Cut(strings.ReplaceAll(coding, " ", ""), ";q=")
		if name == "gzip" {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}

// openResponse is a response that goes on after the library's handler has returned.
type openResponse struct {
	http.ResponseWriter
	body    io.Writer
	refused bool
}

func (p *openResponse) Write(b []byte) (int, error) { return p.body.Write(b) }

func (p *openResponse) WriteHeader(status int) {
	p.refused = status != http.StatusOK
	p.ResponseWriter.WriteHeader(status)
}
