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
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/tidemark-io/tidemark/internal/security/httplimit"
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

// point is the value of a series. Those of one partition share their labels.
type point[L any] struct {
	labels *L
	value  float64
}

// points collects the series of some metrics by metric, because the formats want those of a metric together.
func points[L any](s *streamed, metrics []*metric, labelsOf func(names, values []string) L) map[*metric][]point[L] {
	all := map[*metric][]point[L]{}
	for _, m := range metrics {
		all[m] = nil
	}
	var names, values []string
	shared := new(L)
	s.collect(func(m *metric, v float64, labels ...string) {
		before, wanted := all[m]
		if !wanted {
			return
		}
		if !slices.Equal(names, m.labels) || !slices.Equal(values, labels) {
			names, values, shared = m.labels, append(values[:0], labels...), new(labelsOf(m.labels, labels))
		}
		all[m] = append(before, point[L]{shared, v})
	})
	return all
}

// write writes the metrics with the given names, or all without any.
func (s *streamed) write(to io.Writer, format expfmt.Format, names []string) error {
	metrics := slices.DeleteFunc(slices.Clone(s.metrics), func(m *metric) bool {
		return len(names) > 0 && !slices.Contains(names, m.name)
	})
	if format.FormatType() == expfmt.TypeTextPlain {
		return s.writeText(to, metrics)
	}
	return s.writeFamilies(expfmt.NewEncoder(to, format), metrics)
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

// writeText writes Prometheus's text format. No name of ours needs escaping, whichever kind was asked for.
func (s *streamed) writeText(to io.Writer, metrics []*metric) error {
	all, w := points(s, metrics, labelText), bufio.NewWriterSize(to, 32<<10)
	var b []byte
	for _, m := range metrics {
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

// labelPairs is like labelText, for protobuf.
func labelPairs(names, values []string) []*dto.LabelPair {
	pairs := make([]*dto.LabelPair, len(names))
	for i := range names {
		pairs[i] = &dto.LabelPair{Name: &names[i], Value: new(values[i])}
	}
	slices.SortFunc(pairs, func(a, b *dto.LabelPair) int { return strings.Compare(a.GetName(), b.GetName()) })
	return pairs
}

// writeFamilies writes the forms of protobuf. Only one metric at a time has the library's objects.
func (s *streamed) writeFamilies(to expfmt.Encoder, metrics []*metric) error {
	all := points(s, metrics, labelPairs)
	for _, m := range metrics {
		if len(all[m]) == 0 {
			continue
		}
		if err := to.Encode(family(m, all[m])); err != nil {
			return err
		}
		delete(all, m)
	}
	return nil
}

func family(m *metric, of []point[[]*dto.LabelPair]) *dto.MetricFamily {
	f := &dto.MetricFamily{Name: &m.name, Help: &m.help, Type: dto.MetricType_GAUGE.Enum(), Metric: make([]*dto.Metric, len(of))}
	if m.kind == counter {
		f.Type = dto.MetricType_COUNTER.Enum()
	}
	series := make([]dto.Metric, len(of))
	for i := range of {
		series[i].Label, f.Metric[i] = *of[i].labels, &series[i]
		if m.kind == counter {
			series[i].Counter = &dto.Counter{Value: &of[i].value}
		} else {
			series[i].Gauge = &dto.Gauge{Value: &of[i].value}
		}
	}
	return f
}

// scraper serves /metrics: first what the library has, then the streamed series in the format that the
// library has chosen. OpenMetrics is not offered: its page ends with a mark, so nothing could follow.
type scraper struct {
	r       *Registry
	library http.Handler
}

func newScraper(r *Registry) *scraper {
	return &scraper{r: r, library: promhttp.HandlerFor(r.prom, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxCollections, Timeout: scrapeTimeout,
		ErrorHandling: promhttp.ContinueOnError, // one bad series must not hide the others
	})}
}

// ServeHTTP implements http.Handler.
func (s *scraper) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	out := &openResponse{ResponseWriter: w, body: w}
	if httplimit.PrefersGzip(req) {
		packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		defer packed.Close()
		w.Header().Set("Content-Encoding", "gzip")
		out.body = packed
	}
	plain := req.Clone(req.Context())
	plain.Header.Del("Accept-Encoding")
	s.library.ServeHTTP(out, plain)
	if rest := s.r.streamed.Load(); rest != nil && !out.refused {
		format := expfmt.Format(w.Header().Get("Content-Type"))
		_ = rest.write(out.body, format, req.URL.Query()["name[]"]) // the client has left
	}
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
