package telemetry

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
)

func TestASecuredNodeAsksForEveryRouteButTheProbes(t *testing.T) {
	var asked []Need
	o := AdminOptions{
		Registry: New("test"), Ready: func(context.Context) error { return errors.New("/data/1 is full") },
		Admit: func(w http.ResponseWriter, r *http.Request, need Need) bool {
			if asked = append(asked, need); r.Header.Get("Authorization") == "" {
				w.WriteHeader(http.StatusUnauthorized)
				return false
			}
			return true
		},
	}
	get := func(path, authorization string) *httptest.ResponseRecorder {
		r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		r.RemoteAddr, asked = "127.0.0.1:1", nil
		r.Header.Set("Authorization", authorization)
		adminMux(o).ServeHTTP(w, r)
		return w
	}
	paths := []string{"/readyz?verbose", "/debug/pprof/heap", "/anything"}
	for _, route := range adminRoutes(o) {
		paths = append(paths, strings.TrimPrefix(route.pattern, "GET "))
	}
	for _, path := range paths {
		w := get(path, "")
		want, body := []Need{NeedSuperUser}, ""
		switch path {
		case "/healthz":
			want, body = nil, "ok\n"
		case "/readyz":
			want, body = nil, "not ready\n"
		case "/metrics", "/readyz?verbose":
			want = []Need{NeedDescribe}
		}
		if !slices.Equal(asked, want) || w.Body.String() != body {
			t.Errorf("%s needs %v, want %v; it answers %q", path, asked, want, w.Body)
		}
	}
	if w := get("/readyz?verbose", "yes"); !strings.Contains(w.Body.String(), "/data/1 is full") {
		t.Errorf("with a login, the probe says %q", w.Body)
	}
}

func TestAMisspelledProbeStillChecksThatTheNodeIsInSync(t *testing.T) {
	mux := adminMux(AdminOptions{Registry: New("test"), InSync: func(context.Context) error { return errors.New("it is behind") }})
	for query, want := range map[string]int{
		"in-sync": 503, "insync": 503, "in_sync=true": 503, "inSync": 503, "in-snyc": 503, "t=1&insync": 503,
		"": 200, "verbose": 200, "t=1700000000": 200, "exclude=etcd": 200, "async": 200,
	} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/readyz?"+query, nil))
		if w.Code != want {
			t.Errorf("/readyz?%s: status %d, want %d", query, w.Code, want)
		}
	}
}

func TestANodeThatStandsInIsReadyOnlyForWhoAsksToKeepOne(t *testing.T) {
	for _, c := range []struct {
		lacks error
		query string
		want  int
	}{
		{ErrStandsIn, "in-sync&keep-one", http.StatusOK},
		{ErrStandsIn, "in-sync", http.StatusServiceUnavailable},
		{errors.New("it is behind"), "in-sync&keep-one", http.StatusServiceUnavailable},
	} {
		w := httptest.NewRecorder()
		mux := adminMux(AdminOptions{Registry: New("test"), InSync: func(context.Context) error { return c.lacks }})
		mux.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/readyz?"+c.query, nil))
		if w.Code != c.want {
			t.Errorf("/readyz?%s while %v: status %d, want %d", c.query, c.lacks, w.Code, c.want)
		}
	}
}

func TestProfilesAreNotServedThroughAProxy(t *testing.T) {
	mux := adminMux(AdminOptions{Registry: New("test")})
	for header, want := range map[string]int{
		"Accept": 200, "X-Forwarded-For": 403, "X-Forwarded-Proto": 403, "Forwarded": 403, "X-Real-IP": 403, "Via": 403,
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost/debug/pprof/cmdline", nil)
		r.RemoteAddr = "127.0.0.1:1"
		r.Header.Set(header, "192.0.2.7")
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("with %s: status %d, want %d", header, w.Code, want)
		}
	}
}
