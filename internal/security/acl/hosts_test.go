package acl

import (
	"net/netip"
	"testing"
)

// TestNetworksAsHosts (KIP-1276): a DENY for a network stops exactly the clients in it, however it is spelled.
func TestNetworksAsHosts(t *testing.T) {
	for _, c := range []struct{ host, inside, outside string }{
		{"10.0.0.0/8", "10.255.255.255", "11.0.0.0"},
		{"10.1.2.3/24", "10.1.2.0", "10.1.3.0"},
		{"010.001.002.000/024", "10.1.2.9", "8.1.2.9"},
		{"10.1.2.3/32", "::ffff:10.1.2.3", "10.1.2.4"},
		{"0.0.0.0/0", "192.0.2.1", "::1"},
		{"2001:db8::/32", "2001:db8:ffff::1", "2001:db9::"},
		{"[fe80::]/10", "fe80::1%eth0", "10.0.0.1"},
	} {
		deny := Entry{Name: "t", Principal: Everybody, Host: c.host, Type: Topic, Pattern: Literal, Operation: All, Permission: Deny}
		if err := deny.Validate(); err != nil {
			t.Error(err)
		}
		p := Policy{Index: NewIndex(deny)}
		for address, want := range map[string]Reason{c.inside: DeniedByEntry, c.outside: NoMatch} {
			if got := p.Decide(Client{Address: netip.MustParseAddr(address)}, Read, Topic.Named("t")).Reason; got != want {
				t.Errorf("%s, from %s: %v, want %v", c.host, address, got, want)
			}
		}
	}
	for _, host := range []string{"", "/", "10.0.0.0/", "10.0.0.0/33", "10.0.0.0/-1", "10.0.0/8", "256.0.0.0/8", "::/129", "::ffff:10.0.0.0/104", "example.com/8", "10.0.0.0/8/8"} {
		if (Entry{Name: "t", Principal: Everybody, Host: host, Type: Topic, Pattern: Literal, Operation: All, Permission: Deny}).Validate() == nil {
			t.Errorf("the host %q is accepted", host)
		}
	}
}

// TestLeadingZerosInAnAddress: a DENY stops its host even if the octets are padded. They are decimal, as in Java.
func TestLeadingZerosInAnAddress(t *testing.T) {
	for _, host := range []string{"010.001.002.009", "10.1.2.09", "::ffff:010.001.002.009"} {
		p := Policy{Index: NewIndex(Entry{Name: "t", Principal: Everybody, Host: host, Type: Topic, Pattern: Literal, Operation: All, Permission: Deny})}
		for address, want := range map[string]Reason{"10.1.2.9": DeniedByEntry, "8.1.2.9": NoMatch} {
			if got := p.Decide(Client{Address: netip.MustParseAddr(address)}, Read, Topic.Named("t")).Reason; got != want {
				t.Errorf("%s, from %s: %v, want %v", host, address, got, want)
			}
		}
	}
	for _, host := range []string{"0256.1.2.9", "010.1.2", "+10.1.2.9", "[::1]", "example.com", Wildcard} {
		if n := Network(host); n.IsValid() {
			t.Errorf("the host %q matches %v", host, n)
		}
	}
}
