package httplimit

import (
	"bufio"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// site is a server on loopback. "/work" runs until its client leaves, "/form" reads its body, and "/large" writes
// without end.
type site struct {
	t        *testing.T
	l        *listener
	warnings atomic.Int64
}

func newSite(t *testing.T, within limits) *site {
	tcp, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &site{t: t}
	s.l = &listener{Listener: tcp, limits: within, onLimit: func(netip.Addr) { s.warnings.Add(1) }}
	srv := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/work":
			<-r.Context().Done()
		case "/form":
			_, _ = io.Copy(io.Discard, r.Body)
		case "/large":
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 8<<20))
			}
		}
	})}
	go func() { _ = serve(srv, s.l, nil) }()
	t.Cleanup(func() { srv.Close() })
	return s
}

// send opens a connection, and sends text on it.
func (s *site) send(text string) net.Conn {
	c, err := new(net.Dialer).DialContext(s.t.Context(), "tcp", s.l.Addr().String())
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	_, _ = io.WriteString(c, text) // it may have been closed already
	return c
}

func get(path string) string { return "GET " + path + " HTTP/1.1\r\nHost: localhost\r\n\r\n" }

func (s *site) answersProbe() bool {
	resp, err := http.ReadResponse(bufio.NewReader(s.send(get("/healthz"))), nil)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// count returns how many connections are open, and how many of them are working.
func (s *site) count() (open, working int) {
	s.l.mu.Lock()
	defer s.l.mu.Unlock()
	for _, c := range s.l.open {
		if c.usage().working {
			working++
		}
	}
	return len(s.l.open), working
}

func TestConnectionsThatWaitForTheirClientKeepNoProbeOut(t *testing.T) {
	for name, text := range map[string]string{
		"silent":          "",
		"half a header":   "GET / HT",
		"idle":            get("/healthz"),
		"unfinished form": "POST /form HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\nuser=",
		"unread answer":   get("/large"),
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, limits{total: 16, perAddress: 4, firstKept: math.MaxUint64})
			first := s.send(text)
			for range 20 {
				s.send(text)
			}
			testkit.Until(t, "a probe from the same address is answered", s.answersProbe)
			if open, _ := s.count(); open > 4 || s.warnings.Load() != 1 {
				t.Errorf("%d connections are open, after %d warnings", open, s.warnings.Load())
			}
			first.Close()
		})
	}
}

func TestARunningRequestIsNotBrokenOffForItsOwnAddress(t *testing.T) {
	s := newSite(t, limits{total: 16, perAddress: 4, firstKept: math.MaxUint64})
	var running []net.Conn
	for range 4 {
		running = append(running, s.send(get("/work")))
	}
	working := func(want int) func() bool {
		return func() bool {
			_, n := s.count()
			return n == want
		}
	}
	testkit.Until(t, "four requests run", working(4))
	if s.answersProbe() || !working(4)() {
		t.Error("a fifth connection was served")
	}
	running[0].Close()
	testkit.Until(t, "there is room again", s.answersProbe)
}

func TestAFewProbesPassWhenOnlyTheDescriptorsForFilesAreLeft(t *testing.T) {
	s := newSite(t, limits{total: 64, perAddress: 16, firstKept: 0})
	for range 20 {
		s.send("")
	}
	if !s.answersProbe() {
		t.Error("the probe was not answered")
	}
	if open, _ := s.count(); open > maxSpare {
		t.Errorf("%d connections have a descriptor that is kept for files", open)
	}
}

func TestLimitsFollowTheDescriptors(t *testing.T) {
	for ulimit, want := range map[uint64]limits{64: {16, 4, 48}, 1024: {128, 32, 768}, 1 << 20: {1024, 256, 1<<20 - 256}} {
		if got := limitsFor(ulimit); got != want {
			t.Errorf("ulimit -n %d: %+v, want %+v", ulimit, got, want)
		}
	}
}

func TestNoOrderOfArrivalsPassesALimitOrStarvesAnAddress(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		l := limits{total: 12, perAddress: 3}
		var open []usage
		count := func(match func(usage) bool) int {
			return len(slices.DeleteFunc(slices.Clone(open), func(u usage) bool { return !match(u) }))
		}
		for tick := range uint64(80) {
			arrived := usage{
				from:       netip.MustParsePrefix(fmt.Sprintf("192.0.2.%d/32", rapid.IntRange(1, 6).Draw(t, "address"))),
				spare:      rapid.IntRange(0, 4).Draw(t, "descriptor") == 4,
				working:    rapid.Bool().Draw(t, "working"),
				lastActive: tick,
			}
			same := func(u usage) bool { return u.from == arrived.from }
			switch i := l.makeRoom(open, arrived); {
			case i == hasRoom:
				open = append(open, arrived)
			case i == refuse:
				ownWaits := count(func(u usage) bool { return same(u) && !u.working }) > 0
				if !arrived.spare && (count(same) == 0 || ownWaits) {
					t.Fatalf("%+v is refused beside %+v", arrived, open)
				}
			case open[i].working && same(open[i]):
				t.Fatalf("%+v breaks off a request of its own address", arrived)
			default:
				open[i] = arrived
			}
			if len(open) > l.total || count(same) > l.perAddress || count(func(u usage) bool { return u.spare }) > maxSpare {
				t.Fatalf("a limit is passed: %+v", open)
			}
		}
	})
}

func TestOneHolderLeavesSlotsForOthers(t *testing.T) {
	s := NewSlots(4)
	var got []bool
	for _, name := range []string{"ann", "ann", "ann", "ann", "bob", "eve"} {
		got = append(got, s.Take(User(name)))
	}
	s.Release(User("bob"))
	got = append(got, s.Take(User("ann")), s.Take(User("eve")))
	if want := []bool{true, true, true, false, true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSlowScrapesOfOneAddressLeaveRoomForAnother(t *testing.T) {
	var statuses []int
	var h http.Handler
	addresses := []string{"192.0.2.1:1", "192.0.2.1:2", "192.0.2.1:3", "192.0.2.1:4", "192.0.2.2:1"}
	// Each scrape begins the next ones before it ends.
	scrapeTheRest := func() {
		for len(addresses) > 0 {
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil)
			r.RemoteAddr = addresses[0]
			addresses = addresses[1:]
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			statuses = append(statuses, w.Code)
		}
	}
	h = Scrapes(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { scrapeTheRest() }))
	scrapeTheRest()
	if want := []int{503, 200, 200, 200, 200}; !slices.Equal(statuses, want) {
		t.Errorf("got %v, want %v", statuses, want)
	}
}
