package console

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/mock"
)

// TestServerServesTheConsole opens the pages on the admin listener, beside the metrics.
func TestServerServesTheConsole(t *testing.T) {
	s := testkit.StartServer(t, "", "--set", "admin.console.mask=orders:value.total", "--set", "admin.console.connect="+mock.Connect(t).URL)
	newScene(t, s.Bootstrap()).orders(0, 10)
	get := func(path string) string {
		resp, err := http.Get("http://" + s.Admin + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		body, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %d, %v\n%s", path, resp.StatusCode, err, body)
		}
		return string(body)
	}
	if !strings.Contains(get("/metrics"), "tidemark_") {
		t.Error("there are no metrics")
	}
	for !strings.Contains(get("/topics"), ">orders<") { // the first reading takes a moment
		time.Sleep(10 * time.Millisecond)
	}
	if file := get("/download?name=orders"); strings.Count(file, `total\":\"***`) != 10 {
		t.Errorf("the mask of the settings does not hold: %s", file)
	}
	if !strings.Contains(get("/connector?name=archive"), "1 failed") {
		t.Error("Kafka Connect is not asked")
	}
	if !strings.Contains(get("/"), "Read-only") {
		t.Error("the console of a server may change things")
	}
}
