package config

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// This file finds voters that cannot be reached at their listed address. It uses only what the settings prove: it
// resolves no name, and allows for proxies and mapped ports.

// noteWrongVoters sets WrongVoters, and warns of it.
func (l *loader) noteWrongVoters(c *ServerConfig) {
	if len(c.Voters) < 2 { // nobody else votes
		return
	}
	err := checkVoterAddresses(c.Voters)
	if err == nil {
		err = l.checkOwnAddresses(c)
	}
	if err != nil {
		c.WrongVoters = l.refuse("controller.quorum.voters", "%v", err)
		l.warn("controller.quorum.voters: %v", err)
	}
}

// checkVoterAddresses returns an error unless each voter has an address of its own.
func checkVoterAddresses(voters []Voter) error {
	for i, v := range voters {
		address := joinHostPort(v.Host, v.Port)
		if v.Port == 0 {
			return fmt.Errorf("voter %d has no fixed port (%s); use the port of its controller listener", v.ID, address)
		}
		var others []string
		for _, other := range voters[i+1:] {
			if other.Port == v.Port && canonicalHost(other.Host) == canonicalHost(v.Host) {
				others = append(others, fmt.Sprint(other.ID))
			}
		}
		if len(others) > 0 {
			ids, last := append([]string{fmt.Sprint(v.ID)}, others[:len(others)-1]...), others[len(others)-1]
			return fmt.Errorf("voters %s and %s have the same address, %s; give each the address of its own controller listener",
				strings.Join(ids, ", "), last, address)
		}
	}
	return nil
}

// checkOwnAddresses returns an error if a voter's address leads to this node, other than to its own controller listener.
func (l *loader) checkOwnAddresses(c *ServerConfig) error {
	for _, v := range c.Voters {
		leadsHere := func(e types.Endpoint) bool { return e.Port == v.Port && l.leadsTo(v.Host, e.Host) }
		isController := slices.ContainsFunc(c.ControllerListeners, leadsHere)
		client := slices.IndexFunc(c.Listeners, leadsHere)
		switch address := joinHostPort(v.Host, v.Port); {
		case isController && v.ID != c.NodeID:
			return fmt.Errorf("voter %d has the address of this node, %s, but node.id is %d; correct one of them", v.ID, address, c.NodeID)
		case !isController && client >= 0:
			return fmt.Errorf("voter %d has the address of this node's listener %s, %s; use the port of its controller listener",
				v.ID, c.Listeners[client].Listener, address)
		}
	}
	return nil
}

// leadsTo reports whether a connection from this machine to host certainly arrives at a listener that is bound to bound.
func (l *loader) leadsTo(host, bound string) bool {
	if everywhere(bound) {
		return canonicalHost(host) == "127.0.0.1" || strings.EqualFold(host, l.src.HostName)
	}
	return canonicalHost(host) == canonicalHost(bound)
}

// canonicalHost returns the same text for different spellings of one host.
func canonicalHost(host string) string {
	host = strings.ToLower(strings.TrimSuffix(host, "."))
	if host == "localhost" {
		return "127.0.0.1"
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.Unmap().String()
	}
	return host
}
