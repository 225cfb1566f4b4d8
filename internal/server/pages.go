package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"

	"github.com/tidemark-io/tidemark/internal/types"
)

// Pages are web pages about the cluster, which the admin listener serves beside the metrics.
type Pages interface {
	http.Handler
	// Close ends what the pages do in the background. Later requests are refused.
	Close()
}

// PagesOptions tell the pages how to reach this node. They speak Kafka's protocol, like any
// client.
type PagesOptions struct {
	// Bootstrap returns the address that clients are told.
	Bootstrap func() (string, error)
	// Dial connects to a broker. It finds this node although its advertised address may lead
	// somewhere else from here, as in a container.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Hosts are the names under which this node is known.
	Hosts        []string
	AllowChanges bool
	Version      string
	// SchemaRegistry has the addresses of a schema registry, if there is one.
	SchemaRegistry []string
}

// The values of admin.console.
const (
	consoleLocal  = "local"
	consoleChange = "change"
	consoleNone   = "none"
)

// makePages returns the pages for the admin listener, or nil. Whoever may read the metrics may
// not be allowed to read all messages. So beyond this machine the pages have to be asked for.
func (s *Server) makePages(admin net.Addr) http.Handler {
	mode := s.cfg.AdminConsole
	local := false
	if a, ok := admin.(*net.TCPAddr); ok {
		local = a.IP.IsLoopback()
	}
	if s.opts.Pages == nil || !s.cfg.IsBroker || mode == consoleNone || mode == consoleLocal && !local {
		return nil
	}
	o := PagesOptions{Bootstrap: s.pagesBootstrap, Dial: s.dialBroker, AllowChanges: mode == consoleChange, Version: s.opts.Version, SchemaRegistry: s.cfg.SchemaRegistry}
	for _, e := range s.cfg.Advertised {
		if e.Host != "" {
			o.Hosts = append(o.Hosts, e.Host)
		}
	}
	s.pages = s.opts.Pages(o)
	s.onRelease(stopOwnClients, infallible(s.pages.Close))
	return s.pages
}

// pagesBootstrap prefers a plaintext listener. Of the others, only those that ask for no
// client certificate can be used, because this node has none.
func (s *Server) pagesBootstrap() (string, error) {
	if s.starting.Load() != nil {
		return "", errors.New("the node is starting")
	}
	all := s.brokerEndpoints()
	i := slices.IndexFunc(all, func(e types.Endpoint) bool { return s.tls[e.Listener] == nil })
	if i < 0 {
		i = slices.IndexFunc(all, func(e types.Endpoint) bool { return s.cfg.TLS[e.Listener].ClientAuth != tls.RequireAndVerifyClientCert })
	}
	if i < 0 {
		return "", errors.New("every listener asks for a client certificate; use \"tidemark console --command-config client.properties\"")
	}
	return address(all[i]), nil
}

func address(e types.Endpoint) string { return net.JoinHostPort(e.Host, fmt.Sprint(e.Port)) }

// dialBroker connects to a broker. For this node it uses the address that the listener is
// bound to.
func (s *Server) dialBroker(ctx context.Context, network, to string) (net.Conn, error) {
	for _, e := range s.brokerEndpoints() {
		bound, ok := s.clients.Addr(e.Listener).(*net.TCPAddr)
		if !ok || address(e) != to {
			continue
		}
		if bound.IP.IsUnspecified() {
			bound = &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: bound.Port}
		}
		if s.tls[e.Listener] == nil {
			return new(net.Dialer).DialContext(ctx, network, bound.String())
		}
		d := tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the other end is this process
		return d.DialContext(ctx, network, bound.String())
	}
	return new(net.Dialer).DialContext(ctx, network, to)
}
