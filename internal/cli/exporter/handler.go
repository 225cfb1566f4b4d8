package exporter

import (
	"bufio"
	"io"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"

	"github.com/tidemark-io/tidemark/internal/security/httplimit"
)

// source returns pages that no longer change. No two pages of a handler have the same family.
type source interface{ pages() []*page }

// handler serves the pages of some sources, which it asks concurrently.
func handler(cluster string, sources ...source) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		pages := make([][]*page, len(sources))
		var reading sync.WaitGroup
		for i, s := range sources {
			reading.Go(func() { pages[i] = s.pages() })
		}
		reading.Wait()
		format, write := expfmt.NewFormat(expfmt.TypeTextPlain), writeText
		if acceptsOnlyProtobuf(r) {
			format, write = expfmt.NewFormat(expfmt.TypeProtoDelim), writeProtobuf
		}
		w.Header().Set("Content-Type", string(format))
		var body io.Writer = w
		if httplimit.PrefersGzip(r) {
			packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
			defer packed.Close()
			w.Header().Set("Content-Encoding", "gzip")
			body = packed
		}
		buffered := bufio.NewWriterSize(body, 64<<10)
		for _, p := range slices.Concat(pages...) {
			for _, f := range p.families(r.URL.Query()["name[]"]) {
				if write(buffered, f, p.all(f, cluster)) != nil {
					return // the client has left
				}
			}
		}
		_ = buffered.Flush() // it fails only if the client has left
	})
}

// acceptsOnlyProtobuf ignores a mere preference, because protobuf needs a whole family in memory.
func acceptsOnlyProtobuf(r *http.Request) bool {
	accept := r.Header.Get("Accept")
	acceptsText := strings.Contains(accept, "text/") || strings.Contains(accept, "*/*")
	return !acceptsText && expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...).FormatType() == expfmt.TypeProtoDelim
}

func (f *family) isCounter() bool { return strings.HasSuffix(f.name, "_total") }

func writeText(w io.Writer, f *family, series iter.Seq2[[]label, float64]) error {
	kind := "gauge"
	if f.isCounter() {
		kind = "counter"
	}
	text := []byte("# HELP " + f.name + " " + f.help + "\n# TYPE " + f.name + " " + kind + "\n")
	for labels, value := range series {
		text = append(text, f.name...)
		separator := byte('{')
		for _, l := range labels {
			text = append(append(text, separator), l.name...)
			text = append(append(text, `="`...), l.value...)
			text, separator = append(text, '"'), ','
		}
		if len(labels) > 0 {
			text = append(text, '}')
		}
		text = strconv.AppendFloat(append(text, ' '), value, 'g', -1, 64)
		text = append(text, '\n')
		if _, err := w.Write(text); err != nil {
			return err
		}
		text = text[:0]
	}
	return nil
}

func writeProtobuf(w io.Writer, f *family, series iter.Seq2[[]label, float64]) error {
	out := &dto.MetricFamily{Name: &f.name, Help: &f.help, Type: dto.MetricType_GAUGE.Enum()}
	if f.isCounter() {
		out.Type = dto.MetricType_COUNTER.Enum()
	}
	unescape := strings.NewReplacer(`\\`, `\`, `\n`, "\n", `\"`, `"`)
	for labels, value := range series {
		m := &dto.Metric{Gauge: &dto.Gauge{Value: &value}}
		if f.isCounter() {
			m = &dto.Metric{Counter: &dto.Counter{Value: &value}}
		}
		for _, l := range labels {
			m.Label = append(m.Label, &dto.LabelPair{Name: &l.name, Value: new(unescape.Replace(l.value))})
		}
		out.Metric = append(out.Metric, m)
	}
	return expfmt.NewEncoder(w, expfmt.NewFormat(expfmt.TypeProtoDelim)).Encode(out)
}
