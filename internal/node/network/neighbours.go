package network

import (
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// This file tells a container's neighbours from the clients of its published ports. Both arrive at the same address,
// but only a neighbour has dialled it. The address that the client comes from decides:
//
//	from                       who that is                                                  neighbour
//	loopback                   a program in the container, or a tunnel into it              no
//	the address reached        the same, or the port forwarder of an engine without root    no
//	a gateway                  the engine's proxy for a published port                      no
//	beyond a gateway           another machine, through a published port                    no
//	elsewhere on the link      another container; with the host's network, another machine  yes

// ReachedAddr returns the address that the client has dialled, if the client is a neighbour and the listener has
// FindNeighbours.
func (c *Conn) ReachedAddr() (_ netip.AddrPort, known bool) { return c.reached, c.reached.IsValid() }

// route is a row of the kernel's routing table.
type route struct {
	to      netip.Prefix
	gateway netip.Addr // unspecified if the destination is on the link
}

func isNeighbour(local, remote netip.Addr, routes func(ipv4 bool) []route) bool {
	// A link-local address of IPv6 is of no use without a zone, and only the client knows its own.
	if remote.IsLoopback() || remote == local || local.Zone() != "" {
		return false
	}
	onLink := false
	for _, r := range routes(remote.Is4()) {
		if r.gateway == remote {
			return false
		}
		isDefault := r.to.Bits() == 0
		if r.gateway.IsUnspecified() && !isDefault && r.to.Contains(remote) {
			onLink = true
		}
	}
	return onLink
}

// readRoutes reads the table anew, because a running container can be connected to another network. Where the table
// cannot be read, nobody is a neighbour.
func readRoutes(ipv4 bool) []route {
	if ipv4 {
		table, _ := os.ReadFile("/proc/net/route")
		return parseRoutes(string(table), parseIPv4Route)
	}
	table, _ := os.ReadFile("/proc/net/ipv6_route")
	return parseRoutes(string(table), parseIPv6Route)
}

// parseRoutes leaves out the lines that are no routes, such as the heading.
func parseRoutes(table string, parse func(fields []string) (route, bool)) (routes []route) {
	for line := range strings.Lines(table) {
		if r, ok := parse(strings.Fields(line)); ok {
			routes = append(routes, r)
		}
	}
	return routes
}

// parseIPv4Route takes the fields Iface, Destination, Gateway, Flags, RefCnt, Use, Metric and Mask.
func parseIPv4Route(fields []string) (route, bool) {
	if len(fields) < 8 {
		return route{}, false
	}
	to, toErr := strconv.ParseUint(fields[1], 16, 32)
	gateway, gatewayErr := strconv.ParseUint(fields[2], 16, 32)
	mask, maskErr := strconv.ParseUint(fields[7], 16, 32)
	prefix := netip.PrefixFrom(nativeIPv4(uint32(to)), bits.OnesCount64(mask))
	return route{to: prefix, gateway: nativeIPv4(uint32(gateway))}, toErr == nil && gatewayErr == nil && maskErr == nil
}

// nativeIPv4 returns the address whose bytes the kernel has printed as one number.
func nativeIPv4(number uint32) netip.Addr {
	var address [4]byte
	binary.NativeEndian.PutUint32(address[:], number)
	return netip.AddrFrom4(address)
}

// parseIPv6Route takes the destination and its length, the source and its length, and the gateway.
func parseIPv6Route(fields []string) (route, bool) {
	if len(fields) < 5 {
		return route{}, false
	}
	length, err := strconv.ParseUint(fields[1], 16, 8)
	r := route{to: netip.PrefixFrom(hexAddr(fields[0]), int(length)), gateway: hexAddr(fields[4])}
	return r, err == nil && r.to.IsValid() && r.gateway.IsValid()
}

// hexAddr returns the zero Addr for digits that are no address.
func hexAddr(digits string) netip.Addr {
	raw, err := hex.DecodeString(digits)
	if err != nil {
		return netip.Addr{}
	}
	address, _ := netip.AddrFromSlice(raw)
	return address
}
