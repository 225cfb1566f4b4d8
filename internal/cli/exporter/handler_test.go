package exporter

import (
	"net/http"
	"net/http/httptest"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

func TestTheResponseHasAFormatThatTheClientAccepts(t *testing.T) {
	const group = "a\\n\n\"b\""
	p := newPage()
	p.gauge(members, 3, group)
	protobuf := string(expfmt.NewFormat(expfmt.TypeProtoDelim))
	for accept, want := range map[string]expfmt.FormatType{
		"":                             expfmt.TypeTextPlain,
		protobuf:                       expfmt.TypeProtoDelim,
		protobuf + ",text/plain;q=0.3": expfmt.TypeTextPlain,
	} {
		request, response := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil), httptest.NewRecorder()
		request.Header.Set("Accept", accept)
		handler("", p).ServeHTTP(response, request)
		format := expfmt.ResponseFormat(response.Header())
		var got dto.MetricFamily
		if err := expfmt.NewDecoder(response.Body, format).Decode(&got); err != nil || format.FormatType() != want {
			t.Fatalf("Accept %q: format %q, error %v", accept, format, err)
		}
		if m := got.GetMetric(); len(m) != 1 || m[0].GetLabel()[0].GetValue() != group || m[0].GetGauge().GetValue() != 3 {
			t.Errorf("Accept %q: got %v", accept, m)
		}
	}
}
