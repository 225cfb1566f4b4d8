package weblogin

import (
	"crypto/sha256"
	"maps"
	"net/netip"
	"sync"
	"time"
)

// allowance lets burst logins fail at once, and one more after each interval.
type allowance struct {
	burst int
	every time.Duration
}

// The allowances of a user at one address, of an address, and of a user at all addresses.
var (
	ofPair    = allowance{5, 30 * time.Second}
	ofAddress = allowance{30, 5 * time.Second}
	ofUser    = allowance{30, 30 * time.Second}
)

const (
	// maxCounters bounds the counters of failures, and also the pairs that are remembered as known.
	maxCounters = 30_000
	// knownFor is how long a successful login makes a user known at an address.
	knownFor = 7 * 24 * time.Hour
	// sweepEvery is the shortest time between two searches for what can be forgotten.
	sweepEvery = time.Second
)

// Limiter slows down the guessing of passwords. The zero value is ready to use.
//
// A user who has logged in from an address before is limited there only by the failures of that
// pair. So strangers cannot lock a user out by failing in that user's name.
type Limiter struct {
	mu sync.Mutex
	// paid has the time at which each counter has its whole burst again.
	paid  map[key]time.Time
	known map[key]time.Time // until when
	swept time.Time
}

// key names a counter. The name of the user is hashed, because a stranger chooses its length.
type key struct {
	from netip.Prefix
	user [sha256.Size]byte
}

type counter struct {
	key
	allowance
}

// Attempt is a login that the limiter has let through. It counts as failed from the start, so
// that many at once get no further than one after the other.
type Attempt struct {
	l       *Limiter
	pair    key
	charged []counter
}

// Begin asks whether a user may try to log in. If not, it returns how long to wait. The user is ""
// for a token, whose name is not known yet and which cannot be guessed for one user.
func (l *Limiter) Begin(from netip.Addr, user string, now time.Time) (Attempt, time.Duration) {
	pair := key{Network(from), sha256.Sum256([]byte(user))}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.paid == nil {
		l.paid, l.known = map[key]time.Time{}, map[key]time.Time{}
	}
	l.sweep(now)
	var counters []counter
	switch {
	case l.known[pair].After(now) && user != "":
		counters = []counter{{pair, ofPair}}
	case len(l.paid) >= maxCounters:
		return Attempt{}, ofAddress.every
	case user == "":
		counters = []counter{{pair, ofAddress}}
	default:
		counters = []counter{{pair, ofPair}, {key{from: pair.from}, ofAddress}, {key{user: pair.user}, ofUser}}
	}
	var wait time.Duration
	for _, c := range counters {
		wait = max(wait, l.debt(c.key, now)-time.Duration(c.burst-1)*c.every)
	}
	if wait > 0 {
		return Attempt{}, wait
	}
	for _, c := range counters {
		l.paid[c.key] = now.Add(l.debt(c.key, now) + c.every)
	}
	return Attempt{l, pair, counters}, 0
}

func (l *Limiter) debt(k key, now time.Time) time.Duration { return max(0, l.paid[k].Sub(now)) }

func (l *Limiter) sweep(now time.Time) {
	if now.Sub(l.swept) < sweepEvery {
		return
	}
	l.swept = now
	over := func(_ key, until time.Time) bool { return !until.After(now) }
	maps.DeleteFunc(l.paid, over)
	maps.DeleteFunc(l.known, over)
}

// Succeeded says that the credentials were right.
func (a Attempt) Succeeded(now time.Time) {
	a.Undecided()
	a.l.mu.Lock()
	defer a.l.mu.Unlock()
	if _, ok := a.l.known[a.pair]; ok || len(a.l.known) < maxCounters {
		a.l.known[a.pair] = now.Add(knownFor)
	}
}

// Undecided says that the credentials could not be checked, so that the attempt does not count.
func (a Attempt) Undecided() {
	a.l.mu.Lock()
	defer a.l.mu.Unlock()
	for _, c := range a.charged {
		if paid, ok := a.l.paid[c.key]; ok {
			a.l.paid[c.key] = paid.Add(-c.every)
		}
	}
}

// Network returns what counts as one address. With IPv6, one machine has a whole /64.
func Network(from netip.Addr) netip.Prefix {
	if !from.IsValid() {
		from = netip.IPv4Unspecified()
	}
	p, _ := from.Prefix(min(from.BitLen(), 64)) // fails only for a length that the address lacks
	return p
}

// Seconds returns a wait in whole seconds, rounded up, as Retry-After has it.
func Seconds(wait time.Duration) int { return int((wait + time.Second - 1) / time.Second) }
