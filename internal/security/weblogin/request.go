package weblogin

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"
)

// Private reports whether no network could read the request, so that it may carry a password or
// a token: it came by HTTPS, or from this machine.
func Private(r *http.Request) bool {
	return HTTPS(r) || peer(r).IsLoopback() && !forwarded(r)
}

// Local reports whether the client is on this machine, and nothing shows that it is a proxy.
func Local(r *http.Request) bool {
	hints := r.Header.Get("X-Real-Ip") + r.Header.Get("X-Forwarded-Host") + r.Header.Get("Via")
	return peer(r).IsLoopback() && !forwarded(r) && hints == ""
}

// NamesThisMachine reports whether the Host header cannot be that of a website: it has an IP address, localhost, the
// name of the machine, or one of the given names. A website can make its name lead to 127.0.0.1 (DNS rebinding), and a
// browser on this machine then lets it read what needs no login.
func NamesThisMachine(r *http.Request, names ...string) bool {
	name := (&url.URL{Host: r.Host}).Hostname()
	own, _ := os.Hostname()
	same := func(known string) bool { return strings.EqualFold(name, known) }
	return net.ParseIP(name) != nil || same("localhost") || same(own) || slices.ContainsFunc(names, same)
}

// HTTPS reports whether the client has used HTTPS, to this server or to a proxy on this machine.
func HTTPS(r *http.Request) bool {
	return r.TLS != nil || peer(r).IsLoopback() && strings.EqualFold(last(r, "X-Forwarded-Proto"), "https")
}

// Address returns the address of the client. Behind a proxy on this machine, it is the one that
// the proxy has seen.
func Address(r *http.Request) netip.Addr {
	from := peer(r)
	if !from.IsLoopback() {
		return from
	}
	if behind, err := netip.ParseAddr(last(r, "X-Forwarded-For")); err == nil {
		return behind.Unmap().WithZone("")
	}
	return from
}

func peer(r *http.Request) netip.Addr {
	from, _ := netip.ParseAddrPort(r.RemoteAddr) // what is no address is not loopback
	return from.Addr().Unmap().WithZone("")
}

func forwarded(r *http.Request) bool {
	return r.Header.Get("X-Forwarded-For")+r.Header.Get("X-Forwarded-Proto")+r.Header.Get("Forwarded") != ""
}

// last returns what the nearest proxy has added to a header. The client may have written the rest.
func last(r *http.Request, header string) string {
	values := r.Header.Values(header)
	if len(values) == 0 {
		return ""
	}
	list := values[len(values)-1]
	return strings.TrimSpace(list[strings.LastIndexByte(list, ',')+1:])
}
