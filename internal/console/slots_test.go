package console

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// unfinished is the body of a request whose client sends no more.
type unfinished struct {
	reading *atomic.Int64
	gone    <-chan struct{}
}

func (u unfinished) Read([]byte) (int, error) {
	u.reading.Add(1)
	<-u.gone
	return 0, io.ErrUnexpectedEOF
}

func TestUnfinishedLoginFormsKeepNobodyOut(t *testing.T) {
	co := newCompany(t, nil)
	var reading atomic.Int64
	for range maxLogins {
		body := unfinished{&reading, t.Context().Done()}
		r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "http://localhost:9645/login", body)
		r.RemoteAddr = co.stranger().from
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		go co.c.ServeHTTP(httptest.NewRecorder(), r)
	}
	testkit.Until(t, "all forms have begun", func() bool { return reading.Load() == maxLogins })
	co.logIn("ann")
}

func TestOneUserLeavesPagesForOthers(t *testing.T) {
	co := newCompany(t, nil)
	ann := co.logIn("ann")
	bob := co.logIn("bob")
	var writing atomic.Int64
	for range maxRequests {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "http://localhost:9645/nothing", nil)
		r.RemoteAddr = ann.from
		for _, c := range ann.cookies {
			r.AddCookie(c)
		}
		go co.c.ServeHTTP(stalled{httptest.NewRecorder(), &writing, t.Context().Done()}, r)
	}
	testkit.Until(t, "all of ann's requests", func() bool { return writing.Load() == maxRequests })
	if w := bob.get("/topics"); w.Code != http.StatusOK {
		t.Errorf("status %d\n%s", w.Code, w.Body)
	}
}
