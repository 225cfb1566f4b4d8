package server

import (
	"net/http"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func TestAWebsiteWhoseNameLeadsToLoopbackCannotReadTheRegistryOrTheMetrics(t *testing.T) {
	n := startNodeOn(t, vfs.NewMem(), "/data", "schema.registry.listener=127.0.0.1:0", "admin.listener=127.0.0.1:0")
	t.Cleanup(n.stop)
	wantOnlyOwnNames(t, n.out.find(t, `registry +(\S+)`)+"/schemas/types")
	wantOnlyOwnNames(t, n.out.find(t, `(http://\S+/metrics)`))
}

func wantOnlyOwnNames(t *testing.T, url string) {
	for host, want := range map[string]int{
		"127.0.0.1:8081": http.StatusOK, "[::1]:8081": http.StatusOK, "localhost:8081": http.StatusOK,
		"website.invalid:8081": http.StatusForbidden, "localhost.website.invalid": http.StatusForbidden,
	} {
		req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		req.Host = host
		req.Header.Set("X-Forwarded-For", "192.0.2.1") // a page may send this to its own site
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s under the name %s has the status %d, want %d", url, host, resp.StatusCode, want)
		}
	}
}
