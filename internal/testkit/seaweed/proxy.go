package seaweed

import (
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"strconv"
	"sync"
	"testing"
	"time"
)

// Fault is what a Proxy does to each request.
type Fault string

// The faults.
const (
	None Fault = ""
	// Hang holds requests until the fault changes. Then they go on, even if they come late.
	Hang Fault = "hang"
	// Down closes the connection without an answer.
	Down Fault = "down"
	// Forbidden answers 403, as to keys that were revoked.
	Forbidden Fault = "forbidden"
	// Full answers 507 to writes.
	Full Fault = "full"
	// Missing answers 404 to reads. Corrupt changes the first byte of a ranged read, and Truncated leaves out its last.
	Missing   Fault = "missing"
	Corrupt   Fault = "corrupt"
	Truncated Fault = "truncated"
	// Slow lets each request wait for slowBy.
	Slow Fault = "slow"
)

const slowBy = 200 * time.Millisecond

// Proxy stands between a test and the server.
type Proxy struct {
	addr    string
	forward *httputil.ReverseProxy

	mu       sync.Mutex
	fault    Fault
	changed  chan struct{} // closed when the fault changes
	requests int
}

func startProxy(t testing.TB, target string) *Proxy {
	transport := &http.Transport{MaxIdleConnsPerHost: 32, DisableCompression: true}
	p := &Proxy{changed: make(chan struct{}), forward: &httputil.ReverseProxy{
		Transport: transport,
		ErrorLog:  slog.NewLogLogger(slog.DiscardHandler, slog.LevelError),
		Rewrite: func(r *httputil.ProxyRequest) { // the header Host stays, because it is signed
			r.Out.URL.Scheme = "http"
			r.Out.URL.Host = target
			r.Out.Header.Del("Expect")
		},
	}}
	front := httptest.NewServer(http.HandlerFunc(p.serve))
	p.addr = front.Listener.Addr().String()
	t.Cleanup(func() {
		p.SetFault(Down)
		front.CloseClientConnections()
		front.Close()
		transport.CloseIdleConnections()
	})
	return p
}

// SetFault applies to the requests that come from now on, and to those that hang.
func (p *Proxy) SetFault(f Fault) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fault = f
	p.requests = 0
	close(p.changed)
	p.changed = make(chan struct{})
}

// Requests returns how many have met the current fault.
func (p *Proxy) Requests() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.requests
}

func (p *Proxy) meet() (Fault, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requests++
	return p.fault, p.changed
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	fault, changed := p.meet()
	for fault == Hang {
		select {
		case <-changed:
			fault, changed = p.meet()
		case <-r.Context().Done():
			fault = Down
		}
	}
	switch {
	case fault == Down:
		panic(http.ErrAbortHandler)
	case fault == Forbidden:
		refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case fault == Full && r.Method == http.MethodPut:
		refuse(w, http.StatusInsufficientStorage, "InsufficientStorage")
	case fault == Missing && r.Method == http.MethodGet:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	case (fault == Corrupt || fault == Truncated) && r.Header.Get("Range") != "":
		p.damage(w, r, fault)
	case fault == Slow:
		time.Sleep(slowBy)
		fallthrough
	default:
		p.forward.ServeHTTP(w, r)
	}
}

func (p *Proxy) damage(w http.ResponseWriter, r *http.Request, fault Fault) {
	answer := httptest.NewRecorder()
	p.forward.ServeHTTP(answer, r)
	body := answer.Body.Bytes()
	if len(body) > 0 && fault == Corrupt {
		body[0]++
	} else if len(body) > 0 {
		body = body[:len(body)-1]
	}
	maps.Copy(w.Header(), answer.Header())
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(answer.Code)
	_, _ = w.Write(body) // the client may have left
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("Content-Type", "application/xml")
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>a fault of the test</Message></Error>", code)
}
