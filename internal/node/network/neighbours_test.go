package network

import (
	"net/netip"
	"testing"
)

// The tables of a container in 172.18.0.0/16, 10.5.0.0/24 and fd00:1::/64, on a little-endian machine.
const (
	ipv4Routes = `Iface	Destination	Gateway 	Flags	RefCnt	Use	Metric	Mask		MTU	Window	IRTT
eth0	00000000	010012AC	0003	0	0	0	00000000	0	0	0
eth0	000012AC	00000000	0001	0	0	0	0000FFFF	0	0	0
eth1	0000050A	00000000	0001	0	0	0	00FFFFFF	0	0	0
eth1	0000060A	FE00050A	0003	0	0	0	00FFFFFF	0	0	0
`
	ipv6Routes = `fd000001000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001 eth0
fe800000000000000000000000000000 40 00000000000000000000000000000000 00 00000000000000000000000000000000 00000100 00000001 00000000 00000001 eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 fd000001000000000000000000000001 00000400 00000001 00000000 00000003 eth0
00000000000000000000000000000000 00 00000000000000000000000000000000 00 00000000000000000000000000000000 ffffffff 00000001 00000000 00200200 lo
`
)

func TestWhoIsANeighbour(t *testing.T) {
	routes := func(ipv4 bool) []route {
		if ipv4 {
			return parseRoutes(ipv4Routes, parseIPv4Route)
		}
		return parseRoutes(ipv6Routes, parseIPv6Route)
	}
	for _, c := range []struct {
		who, local, remote string
		want               bool
	}{
		{"another container", "172.18.0.2", "172.18.7.3", true},
		{"a container of the second network", "10.5.0.2", "10.5.0.3", true},
		{"another container by IPv6", "fd00:1::2", "fd00:1::3", true},
		{"the engine's proxy", "172.18.0.2", "172.18.0.1", false},
		{"the engine's proxy by IPv6", "fd00:1::2", "fd00:1::1", false},
		{"the gateway of another route", "10.5.0.2", "10.5.0.254", false},
		{"a machine beyond that gateway", "10.5.0.2", "10.6.0.3", false},
		{"another machine", "172.18.0.2", "192.0.2.7", false},
		{"another machine by IPv6", "fd00:1::2", "2001:db8::7", false},
		{"a forwarder without root", "172.18.0.2", "172.18.0.2", false},
		{"a program in the container", "127.0.0.2", "127.0.0.1", false},
		{"a link-local client", "fe80::2%eth0", "fe80::3%eth0", false},
	} {
		if got := isNeighbour(netip.MustParseAddr(c.local), netip.MustParseAddr(c.remote), routes); got != c.want {
			t.Errorf("%s is a neighbour: %v", c.who, got)
		}
	}
}

func FuzzRoutes(f *testing.F) {
	f.Add(ipv4Routes)
	f.Add(ipv6Routes)
	f.Fuzz(func(t *testing.T, table string) {
		for _, r := range append(parseRoutes(table, parseIPv4Route), parseRoutes(table, parseIPv6Route)...) {
			if !r.to.IsValid() || !r.gateway.IsValid() {
				t.Errorf("%q has the route %v", table, r)
			}
		}
	})
}
