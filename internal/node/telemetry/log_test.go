package telemetry

import (
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

type login struct{ User, Password string }

func (l login) String() string { return l.User }

func TestTheJSONLogShowsWhatTheTextDoesAndNoMore(t *testing.T) {
	var out strings.Builder
	level := new(slog.LevelVar)
	log := NewLogger(&out, level, true).With("node", 1)
	log.Debug("below the level")
	level.Set(slog.LevelDebug)
	log.Debug("two\nlines", "who", login{"ann", "secret"}, "took", time.Second, "error", errors.New("no"))
	var got map[string]any
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil {
		t.Fatal(err, out.String())
	}
	want := map[string]any{"time": got["time"], "level": "DEBUG", "msg": "two\nlines", "node": 1.0, "who": "ann", "took": "1s", "error": "no"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestAWebsiteWhoseNameLeadsToLoopbackGetsNoProfile(t *testing.T) {
	mux := adminMux(AdminOptions{Registry: New("test")})
	for host, want := range map[string]int{"127.0.0.1:9644": 200, "[::1]:9644": 200, "localhost": 200, "rebound.example:9644": 403} {
		r := httptest.NewRequest(http.MethodGet, "http://"+host+"/debug/pprof/cmdline", nil)
		r.RemoteAddr = "127.0.0.1:1000"
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("%s: status %d, want %d", host, w.Code, want)
		}
	}
}
