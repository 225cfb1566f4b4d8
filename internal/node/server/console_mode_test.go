package server

import (
	"net"
	"testing"
)

func TestOnlyTwoValuesOfTheSettingOpenTheConsoleBeyondLoopback(t *testing.T) {
	type console struct{ served, changes bool }
	for mode, want := range map[string][2]console{ // on loopback, and on all interfaces
		"local": {{true, false}, {}}, "local-change": {{true, true}, {}}, "none": {},
		"read": {{true, false}, {true, false}}, "change": {{true, true}, {true, true}},
	} {
		for i, ip := range []net.IP{net.IPv6loopback, net.IPv4zero} {
			if served, changes := consoleAt(mode, &net.TCPAddr{IP: ip}); (console{served, changes}) != want[i] {
				t.Errorf("%s at %s: served %v, changes %v", mode, ip, served, changes)
			}
		}
	}
}
