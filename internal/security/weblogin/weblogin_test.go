package weblogin

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestCredentialsNeedHTTPSExceptOnLoopback(t *testing.T) {
	for _, c := range []struct {
		from, proto, behind string
		tls                 bool
		private, https      bool
		address             string
	}{
		{from: "127.0.0.1:1", private: true, address: "127.0.0.1"},
		{from: "[::1]:1", private: true, address: "::1"},
		{from: "[::ffff:127.0.0.1]:1", private: true, address: "127.0.0.1"},
		{from: "192.0.2.1:1", address: "192.0.2.1"},
		{from: "192.0.2.1:1", tls: true, private: true, https: true, address: "192.0.2.1"},
		{from: "192.0.2.1:1", proto: "https", behind: "127.0.0.1", address: "192.0.2.1"},
		{from: "127.0.0.1:1", proto: "https", behind: "192.0.2.9, 192.0.2.2", private: true, https: true, address: "192.0.2.2"},
		{from: "127.0.0.1:1", proto: "https, http", behind: "192.0.2.2", address: "192.0.2.2"},
		{from: "127.0.0.1:1", behind: "unknown", address: "127.0.0.1"},
		{from: "@", address: "invalid IP"},
	} {
		r := &http.Request{RemoteAddr: c.from, Header: http.Header{"X-Forwarded-Proto": {c.proto}, "X-Forwarded-For": {c.behind}}}
		if c.tls {
			r.TLS = &tls.ConnectionState{}
		}
		if Private(r) != c.private || HTTPS(r) != c.https || Address(r).String() != c.address {
			t.Errorf("%+v: private %v, HTTPS %v, address %v", c, Private(r), HTTPS(r), Address(r))
		}
	}
}

var start = time.Unix(1_700_000_000, 0)

func address(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, byte(i >> 16), byte(i >> 8), byte(i)})
}

// passed counts how many of n failing logins the limiter lets through at one time.
func passed(l *Limiter, now time.Time, n int, who func(i int) (netip.Addr, string)) (count int) {
	for i := range n {
		from, user := who(i)
		if _, wait := l.Begin(from, user, now); wait == 0 {
			count++
		}
	}
	return count
}

func TestFailedLoginsAreLimited(t *testing.T) {
	for name, c := range map[string]struct {
		who  func(i int) (netip.Addr, string)
		want allowance
	}{
		"one user at one address":    {func(int) (netip.Addr, string) { return address(1), "ann" }, ofPair},
		"many users at one address":  {func(i int) (netip.Addr, string) { return address(1), fmt.Sprint(i) }, ofAddress},
		"one user at many addresses": {func(i int) (netip.Addr, string) { return address(i), "ann" }, ofUser},
		"tokens":                     {func(int) (netip.Addr, string) { return address(1), "" }, ofAddress},
		"one network of IPv6":        {func(i int) (netip.Addr, string) { return netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", i)), "ann" }, ofPair},
	} {
		var l Limiter
		if n := passed(&l, start, 100, c.who); n != c.want.burst {
			t.Errorf("%s: %d at once, want %d", name, n, c.want.burst)
		}
		from, user := c.who(99)
		if _, wait := l.Begin(from, user, start); wait != c.want.every {
			t.Errorf("%s: the wait is %v, want %v", name, wait, c.want.every)
		}
		if n := passed(&l, start.Add(c.want.every), 100, c.who); n != 1 {
			t.Errorf("%s: %d after the wait, want 1", name, n)
		}
	}
}

func TestStrangersCannotLockAKnownUserOut(t *testing.T) {
	var l Limiter
	a, _ := l.Begin(address(0), "ann", start)
	a.Succeeded(start)
	passed(&l, start, 100, func(i int) (netip.Addr, string) { return address(1 + i), "ann" })
	passed(&l, start, 100, func(i int) (netip.Addr, string) { return address(0), fmt.Sprint(i) })
	passed(&l, start, maxCounters, func(i int) (netip.Addr, string) { return address(1000 + i), fmt.Sprint("u", i) })
	if len(l.paid) > maxCounters+2 {
		t.Errorf("%d counters", len(l.paid))
	}
	if _, wait := l.Begin(address(0), "ann", start); wait != 0 {
		t.Errorf("ann must wait %v", wait)
	}
	if _, wait := l.Begin(address(500), "bob", start.Add(time.Hour)); wait != 0 || len(l.paid) != 3 {
		t.Errorf("an hour later, bob must wait %v, and there are %d counters", wait, len(l.paid))
	}
}

// Whatever else happens, a user's failures at one address stay within their allowance, and those
// who never fail never wait.
func TestOnlyFailuresCount(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var l Limiter
		now, failures := start, 0
		for range rapid.IntRange(1, 200).Draw(t, "steps") {
			now = now.Add(time.Duration(rapid.IntRange(0, 5).Draw(t, "seconds")) * time.Second)
			good, wait := l.Begin(address(2), "bob", now)
			if wait > 0 {
				t.Fatalf("bob must wait %v", wait)
			}
			good.Succeeded(now)
			a, wait := l.Begin(address(1), "ann", now)
			switch outcome := rapid.IntRange(0, 3).Draw(t, "outcome"); {
			case wait > 0:
			case outcome == 0:
				a.Succeeded(now)
			case outcome == 1:
				a.Undecided()
			default:
				failures++
			}
			if most := ofPair.burst + int(now.Sub(start)/ofPair.every); failures > most {
				t.Fatalf("%d failures, at most %d are allowed", failures, most)
			}
		}
	})
}
