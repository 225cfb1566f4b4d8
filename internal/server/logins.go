package server

import (
	"cmp"
	"context"
	"crypto/x509"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/authn"
	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/metadata/image"
	"github.com/tidemark-io/tidemark/internal/network"
	"github.com/tidemark-io/tidemark/internal/principal"
	"github.com/tidemark-io/tidemark/internal/telemetry"
)

// openLogins reads the keytabs and key sets of the listeners with SASL.
func (s *base) openLogins(context.Context) (err error) {
	s.logins, err = authn.New(authn.Options{Listeners: s.cfg.SASL, TokenSecret: s.cfg.Controller.TokenSecret, OnChange: s.revoke, Logger: s.log})
	if err != nil {
		return err
	}
	s.onRelease(stopListeners, infallible(s.logins.Close))
	s.collect(func(m *telemetry.Registry) { m.CollectKeySets(s.logins.KeySetsReadAt) })
	return nil
}

// revoke closes the connections whose user or token is gone.
func (s *base) revoke() {
	s.clients.Revoke(s.logins.StillValid)
	s.controllers.Revoke(s.logins.StillValid)
}

func (s *base) followCredentials(d *image.Delta, im *image.Image) {
	s.logins.Follow(s.dirs.ClusterID, d, im)
}

// demandLogins tells the listeners how their clients prove their names.
func (s *base) demandLogins(o *network.Options) {
	o.MaxLoginBytes = max(0, s.cfg.Network.MaxLoginBytes)
	o.FailedLoginDelay = time.Duration(s.cfg.Network.FailedLoginDelayMs) * time.Millisecond
	o.StillValid, o.OnLogin = s.logins.StillValid, s.onLogin
	for i := range o.Listeners {
		l := &o.Listeners[i]
		if auth := s.logins.Listener(l.Name); auth != nil {
			l.SASL = auth
		}
		if rules, ok := s.cfg.CertificateRules[l.Name]; ok {
			l.Certificates = rules.Principal
			if !s.needsNames(l.Name) {
				l.Certificates = orAnonymous(rules)
			}
		}
	}
}

// needsNames reports whether the name in a certificate decides what the client of a listener may do.
func (s *base) needsNames(listener string) bool {
	const key = "ssl.principal.mapping.rules"
	rules := cmp.Or(s.cfg.Static.Values[config.ListenerPrefix(listener)+key], s.cfg.Static.Values[key], "DEFAULT")
	return s.cfg.Secured() || strings.TrimSpace(rules) != "DEFAULT"
}

// orAnonymous also accepts a certificate that gives no name. Those of service meshes often have no subject.
func orAnonymous(rules principal.CertificateRules) func(*x509.Certificate) (principal.Principal, error) {
	return func(cert *x509.Certificate) (principal.Principal, error) {
		if who, err := rules.Principal(cert); err == nil {
			return who, nil
		}
		return principal.Anonymous, nil
	}
}

// onLogin is told each login and its result.
func (s *base) onLogin(l principal.Login) {
	s.metrics.Network().Login(l.Identity.Listener, l.Identity.Mechanism, l.Again, authn.Outcome(l.Err))
	s.watch.LoggedIn(l)
}
