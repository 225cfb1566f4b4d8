package acl

import (
	"net/netip"
	"strconv"
	"strings"
)

// Network returns the addresses that the host of an entry stands for: one address, or a network such as
// 10.0.0.0/8 (KIP-1276). It is not valid for Wildcard, nor for any other text, which matches nobody.
//
// Apache Kafka takes more spellings of a network than package netip, such as leading zeros. They count here too, or a
// DENY that Kafka has stored would stop nobody.
func Network(host string) netip.Prefix {
	text, length, isNetwork := strings.Cut(host, "/")
	if !isNetwork {
		a, _ := netip.ParseAddr(host)
		return netip.PrefixFrom(plain(a), plain(a).BitLen())
	}
	bits, err := strconv.Atoi(length)
	a := networkAddress(text)
	if err != nil || a.Is4In6() {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(a, bits).Masked()
}

func networkAddress(text string) netip.Addr {
	if strings.Contains(text, ":") {
		a, _ := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]"))
		return a
	}
	var octets [4]byte
	parts := strings.Split(text, ".")
	if len(parts) != len(octets) {
		return netip.Addr{}
	}
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return netip.Addr{}
		}
		octets[i] = byte(n)
	}
	return netip.AddrFrom4(octets)
}

// plain returns an address without what does not identify a host.
func plain(a netip.Addr) netip.Addr { return a.Unmap().WithZone("") }
