package exporter

import (
	"bufio"
	"encoding/binary"
	"io"
	"maps"
	"math"
	"math/bits"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/klauspost/compress/gzip"

	"github.com/tidemark-io/tidemark/internal/ops/boundary"
	"github.com/tidemark-io/tidemark/internal/security/httplimit"
)

// family describes the series of one name. Those that end in _total are counters.
type family struct {
	name, help string
	labels     []string
}

func desc(name, help string, labels ...string) *family { return &family{name, help, labels} }

// page holds series until they are written. The Prometheus library needs 800 bytes for each, and an old cluster has a
// million. Here a series is a few varints: the id of each label value, and then its own value.
type page struct {
	series map[*family]*[]byte
	ids    map[string]uint64
	values []string // escaped, by id
	// last and lastIDs have the labels of the previous series, which the next usually repeats.
	last    []string
	lastIDs []uint64
}

func newPage() *page { return &page{series: map[*family]*[]byte{}, ids: map[string]uint64{}} }

var escapeLabel = sync.OnceValue(func() *strings.Replacer { return strings.NewReplacer(`\`, `\\`, "\n", `\n`, `"`, `\"`) })

// labelValue escapes a value. Anybody who can commit can choose the name of a group, but Prometheus accepts only UTF-8,
// so other names are quoted.
func labelValue(value string) string {
	if !utf8.ValidString(value) {
		value = strconv.Quote(value)
	}
	return escapeLabel().Replace(value)
}

func (p *page) idOf(position int, value string) uint64 {
	if position == len(p.last) {
		p.last, p.lastIDs = append(p.last, ""), append(p.lastIDs, 0)
	} else if p.last[position] == value {
		return p.lastIDs[position]
	}
	id, known := p.ids[value]
	if !known {
		id = uint64(len(p.values))
		p.ids[value], p.values = id, append(p.values, labelValue(value))
	}
	p.last[position], p.lastIDs[position] = value, id
	return id
}

// gauge adds a series.
func (p *page) gauge(f *family, v float64, labels ...string) {
	if p.series[f] == nil {
		p.series[f] = new([]byte)
	}
	b := p.series[f]
	for i := range f.labels {
		*b = binary.AppendUvarint(*b, p.idOf(i, labels[i]))
	}
	// Round numbers end in zero bytes, so reversing the bytes makes their varints short.
	*b = binary.AppendUvarint(*b, bits.ReverseBytes64(math.Float64bits(v)))
}

// counter adds a value that only grows during an assignment. The next assignment starts at 0, which Prometheus treats
// as a reset.
func (p *page) counter(f *family, v boundary.Offset, labels ...string) {
	if n, ok := v.Get(); ok {
		p.gauge(f, float64(n), labels...)
	}
}

// write writes the families with the given names, or all without any, in Prometheus's text format. If cluster is not
// empty, every series gets it as a label.
func (p *page) write(w *bufio.Writer, cluster string, names []string) {
	for _, f := range slices.SortedFunc(maps.Keys(p.series), func(a, b *family) int { return strings.Compare(a.name, b.name) }) {
		if len(names) == 0 || slices.Contains(names, f.name) {
			p.writeFamily(w, f, cluster)
		}
	}
}

func (p *page) writeFamily(w *bufio.Writer, f *family, cluster string) {
	kind := "gauge"
	if strings.HasSuffix(f.name, "_total") {
		kind = "counter"
	}
	text := []byte("# HELP " + f.name + " " + f.help + "\n# TYPE " + f.name + " " + kind + "\n")
	labels, values := f.labels, make([]string, len(f.labels))
	if cluster != "" {
		labels, values = append(slices.Clip(labels), "cluster"), append(values, labelValue(cluster))
	}
	var order []int // of the labels by name, as the library writes them
	for _, name := range slices.Sorted(slices.Values(labels)) {
		order = append(order, slices.Index(labels, name))
	}
	b := *p.series[f]
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		b = b[n:]
		return v
	}
	for len(b) > 0 {
		for i := range f.labels {
			values[i] = p.values[next()]
		}
		text = append(text, f.name...)
		for n, i := range order {
			text = append(append(append(text, "{,"[min(n, 1)]), labels[i]...), `="`...)
			text = append(append(text, values[i]...), '"')
		}
		if len(order) > 0 {
			text = append(text, '}')
		}
		text = strconv.AppendFloat(append(text, ' '), math.Float64frombits(bits.ReverseBytes64(next())), 'g', -1, 64)
		text = append(text, '\n')
		if _, err := w.Write(text); err != nil {
			return // the client has left
		}
		text = text[:0]
	}
}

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
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		var body io.Writer = w
		if httplimit.PrefersGzip(r) {
			packed, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
			defer packed.Close()
			w.Header().Set("Content-Encoding", "gzip")
			body = packed
		}
		buffered := bufio.NewWriterSize(body, 64<<10)
		for _, p := range slices.Concat(pages...) {
			p.write(buffered, cluster, r.URL.Query()["name[]"])
		}
		_ = buffered.Flush() // it fails only if the client has left
	})
}
