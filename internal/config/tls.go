package config

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/tlsconf"
	"github.com/tidemark-io/tidemark/internal/types"
)

const listenerPrefix = "listener.name."

// ListenerPrefix returns the prefix of keys that apply to one listener only.
func ListenerPrefix(listener string) string {
	return listenerPrefix + strings.ToLower(listener) + "."
}

// ListenerTLS returns the ssl.* settings of a listener. A key with the listener's prefix
// wins over the one without (AbstractConfig.valuesWithPrefixOverride). The error is an
// *Error.
func ListenerTLS(r Resolved, listener string) (tlsconf.Settings, error) {
	prefix := ListenerPrefix(listener)
	read := tlsconf.ForServer
	if containsFold(r.List("controller.listener.names"), listener) && !slices.Contains(r.List("process.roles"), "controller") {
		read = tlsconf.ForClient // a mere broker only connects to it, and may need no key for that
	}
	s, err := read(func(key string) (string, string, bool) {
		if v, ok := r.Lookup(prefix + key); ok {
			return v, prefix + key, true
		}
		v, ok := r.Lookup(key)
		return v, key, ok
	})
	return s, TLSError(err)
}

// TLSError converts a *tlsconf.Problem to an *Error.
func TLSError(err error) error {
	var p *tlsconf.Problem
	if errors.As(err, &p) {
		return &Error{Key: p.Key, Value: p.Value, Reason: p.Reason}
	}
	return err
}

// ProtocolName returns the name of a security protocol.
func ProtocolName(id int16) string {
	for name, i := range protocolIDs {
		if i == id {
			return name
		}
	}
	return fmt.Sprintf("protocol %d", id)
}

// UsedListeners returns the listeners of this node. On a mere broker, that of the controllers follows,
// without an address: the broker connects to it, and needs its keys and its login.
func (c *ServerConfig) UsedListeners() []types.Endpoint {
	all := slices.Concat(c.Listeners, c.ControllerListeners)
	if !c.IsController && len(c.ControllerListenerNames) > 0 {
		name := c.ControllerListenerNames[0]
		all = append(all, types.Endpoint{Listener: name, SecurityProtocol: c.ListenerProtocols[name]})
	}
	return all
}

// buildTLS refuses protocols that are not implemented and reads the settings of TLS
// listeners. It does not read the files that they name; that happens when the server
// starts.
func (l *loader) buildTLS(c *ServerConfig, r Resolved) error {
	c.TLS = map[string]tlsconf.Settings{}
	for _, e := range c.UsedListeners() {
		switch e.SecurityProtocol {
		case protocolPlaintext:
			continue
		case protocolSSL:
		default:
			return l.refuse("listeners", "listener %s has the protocol %s, and SASL is not served yet: use SSL with ssl.client.auth=required to tell clients apart by certificate, or PLAINTEXT", e.Listener, ProtocolName(e.SecurityProtocol))
		}
		s, err := ListenerTLS(r, e.Listener)
		if err != nil {
			return l.locate(err)
		}
		c.TLS[e.Listener] = s
	}
	return l.checkListenerKeys(c)
}

// checkListenerKeys warns of settings for listeners that reach none. Kafka ignores them silently. It
// refuses a demand for client certificates that misses a TLS listener only by the case of its name.
func (l *loader) checkListenerKeys(c *ServerConfig) error {
	for _, k := range l.keys() {
		key, known := Lookup(ScopeBroker, k)
		if !known || !key.InForce || l.values[k].origin == "" {
			continue
		}
		rest, prefixed := strings.CutPrefix(k, listenerPrefix)
		name, base, _ := strings.Cut(rest, ".")
		upper := strings.ToUpper(name)
		settings, secure := c.TLS[upper]
		why := ""
		switch {
		case !prefixed && strings.HasPrefix(k, "ssl.") && len(c.TLS) == 0:
			why = "no listener has the protocol SSL"
		case !prefixed:
		case base == "max.connections" && slices.Contains(c.ControllerListenerNames, upper):
			why = "the listeners of controllers have no settings of their own for connections"
		case !hasListener(c.UsedListeners(), upper):
			why = "no listener is called " + upper
		case name != strings.ToLower(name):
			why = "the name of the listener is in lower case there, write " + ListenerPrefix(name)
			if secure && base == "ssl.client.auth" && trim(l.values[k].value) == "required" && settings.ClientAuth != tls.RequireAndVerifyClientCert {
				return l.refuse(k, "clients would need no certificate: %s", why)
			}
		case strings.HasPrefix(base, "ssl.") && !secure:
			why = upper + " does not have the protocol SSL"
		}
		if why != "" {
			l.warn("%s is set but not in force: %s", k, why)
		}
	}
	return nil
}
