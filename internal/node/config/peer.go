package config

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// NodeLogin is how a node logs in at a listener of other nodes.
type NodeLogin struct {
	Mechanism, User string
	Password        string
}

// String leaves the password out.
func (l NodeLogin) String() string { return l.User + " by " + l.Mechanism }

// DemandsLogin reports whether the clients of a listener must prove a name, by SASL or by a certificate.
func (c *ServerConfig) DemandsLogin(listener string) bool {
	return hasSASL(c.ListenerProtocols[listener]) || c.TLS[listener].ClientAuth == tls.RequireAndVerifyClientCert
}

var nodeMechanisms = []string{principal.Plain, principal.Scram256, principal.Scram512}

// buildNodeLogins finds the logins with which this node reaches the controllers and the other brokers. As in Kafka,
// they are the options username and password of its own JAAS entry for that listener.
func (l *loader) buildNodeLogins(c *ServerConfig, r Resolved) error {
	c.NodeLogins = map[string]NodeLogin{}
	for _, to := range []struct{ listener, key, mechanism string }{
		{c.ControllerListenerNames[0], "sasl.mechanism.controller.protocol", r.String("sasl.mechanism.controller.protocol")},
		{c.InterBrokerListener, "sasl.mechanism.inter.broker.protocol", r.String("sasl.mechanism.inter.broker.protocol")},
	} {
		s, secure := c.SASL[to.listener]
		if !secure {
			continue
		}
		login, err := l.nodeLogin(s, to.listener, to.key, to.mechanism)
		switch {
		case err == nil:
			c.NodeLogins[to.listener] = login
		case to.listener == c.InterBrokerListener && c.Alone: // it has nobody to connect to
			if l.joinable() {
				l.warn("no other broker can copy from this one, or this one from it: %v", err)
			}
		default:
			return err
		}
	}
	return nil
}

func (l *loader) nodeLogin(s SASL, listener, key, mechanism string) (NodeLogin, error) {
	options := s.JAAS[mechanism].Options
	login := NodeLogin{mechanism, options["username"], options["password"]}
	switch {
	case !slices.Contains(nodeMechanisms, mechanism):
		return login, l.refuse(key, "nodes do not log in with %s: for listener %s write one of %s, or give it the protocol SSL with ssl.client.auth=required",
			mechanism, listener, strings.Join(nodeMechanisms, ", "))
	case len(s.Mechanisms) > 0 && !slices.Contains(s.Mechanisms, mechanism):
		return login, l.refuse(key, "is not among the sasl.enabled.mechanisms of listener %s, so the other nodes could not log in here", listener)
	case login.User == "" || login.Password == "":
		return login, &Error{
			Key:    mechanismPrefix(listener, mechanism) + "sasl.jaas.config",
			Reason: `needs username="..." and password="...", with which this node logs in at the others; give all nodes the same`,
		}
	}
	return login, nil
}

// checkTransition refuses all but the end of a transition at run time. Otherwise whoever may change settings
// could open a cluster.
func checkTransition(name, value string, layer Source) error {
	if name == exposure.Setting && (layer != SourceDynamicDefaultBroker || !strings.EqualFold(trim(value), "false")) {
		return &Error{Key: name, Reason: `can only be turned off at run time, and only for the whole cluster; "tidemark security finish" does that`}
	}
	return nil
}
