package acl

import (
	"net/netip"
	"strconv"
	"strings"
)

// Network returns the addresses that the host of an entry stands for: one address, or a network such as
// 10.0.0.0/8 (KIP-1276). It is not valid for Wildcard, nor for any other text, which matches nobody.
//
// Apache Kafka takes more spellings than package netip, such as leading zeros. They count here too, or a
// DENY that Kafka has stored would stop nobody.
func Network(host string) netip.Prefix {
	text, length, isNetwork := strings.Cut(host, "/")
	if !isNetwork {
		a := plain(parseAddress(host))
		return netip.PrefixFrom(a, a.BitLen())
	}
	bits, err := strconv.Atoi(length)
	if strings.Contains(text, ":") {
		text = strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")
	}
	a := parseAddress(text)
	if err != nil || a.Is4In6() {
		return netip.Prefix{}
	}
	return netip.PrefixFrom(a, bits).Masked()
}

// parseAddress also accepts leading zeros in an IPv4 address, even one that ends an IPv6 address.
func parseAddress(text string) netip.Addr {
	start := strings.LastIndexByte(text, ':') + 1
	if v4 := parseIPv4(text[start:]); v4.IsValid() {
		text = text[:start] + v4.String()
	}
	a, _ := netip.ParseAddr(text)
	return a
}

// parseIPv4 reads every octet as decimal, as Java does.
func parseIPv4(text string) netip.Addr {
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
