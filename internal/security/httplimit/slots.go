package httplimit

import (
	"net/http"
	"sync"

	"github.com/tidemark-io/tidemark/internal/security/weblogin"
)

// Holder is whom a request counts against: an address or a user.
type Holder string

// Address returns the holder for the client of a request. Behind a proxy on this machine, that is the proxy's client.
func Address(r *http.Request) Holder {
	return Holder("address " + weblogin.Network(weblogin.Address(r)).String())
}

// User returns the holder for a user who has logged in.
func User(name string) Holder { return Holder("user " + name) }

// Slots bounds how many requests of a kind run at once. One holder gets at most three quarters of the slots.
type Slots struct {
	total int

	mu    sync.Mutex
	taken int
	held  map[Holder]int
}

// NewSlots returns total slots, which must be at least two.
func NewSlots(total int) *Slots { return &Slots{total: total, held: map[Holder]int{}} }

// Take reports whether h has got a slot. If so, the caller must call Release.
func (s *Slots) Take(h Holder) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken >= s.total || s.held[h] >= s.total*3/4 {
		return false
	}
	s.taken++
	s.held[h]++
	return true
}

// Release gives a slot of h back.
func (s *Slots) Release(h Holder) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken--
	s.held[h]--
	if s.held[h] == 0 {
		delete(s.held, h)
	}
}

// maxScrapes limits the scrapes that run at once.
const maxScrapes = 4

// Scrapes lets only a few requests at once through to a handler of /metrics.
func Scrapes(next http.Handler) http.Handler {
	slots := NewSlots(maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := Address(r)
		if !slots.Take(from) {
			http.Error(w, "too many scrapes at once; try again later", http.StatusServiceUnavailable)
			return
		}
		defer slots.Release(from)
		next.ServeHTTP(w, r)
	})
}
