package telemetry

import (
	"iter"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestOneGroupCannotFailTheScrape(t *testing.T) {
	r := New("1.2.3")
	r.CollectGroups(func() iter.Seq[GroupSample] {
		return slices.Values([]GroupSample{{Group: "twice"}, {Group: "twice"}, {Group: "not text \xff"}, {Group: "billing"}})
	})
	page := httptest.NewRecorder()
	adminMux(AdminOptions{Registry: r}).ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	for _, group := range []string{"twice", "not text \uFFFD", "billing"} {
		if page.Code != http.StatusOK || !strings.Contains(page.Body.String(), `tidemark_group_members{group="`+group+`"`) {
			t.Errorf("status %d, and no series of %q", page.Code, group)
		}
	}
}
