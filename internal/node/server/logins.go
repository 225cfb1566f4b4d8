package server

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/x509"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/node/auth/authn"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/telemetry"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// openLogins reads the keytabs and key sets of the listeners with SASL.
func (s *base) openLogins(context.Context) (err error) {
	s.logins, err = authn.New(authn.Options{
		Listeners: s.cfg.SASL, TokenSecret: s.cfg.Controller.TokenSecret, OnChange: s.revoke, Logger: s.log,
		NoDownloads: s.dryRun != nil,
	})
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

// saltKeyRetry is the pause before a controller tries again to store the key of made-up salts.
const saltKeyRetry = time.Second

// storeSaltKey gives the cluster the key of SCRAM's made-up salts when it has its first user. Each controller tries
// until the key is there, since any may become the active one.
func (c *controllerRole) storeSaltKey() {
	missing := func(im *image.Image) bool { return im.Scram.Len() > 0 && im.Configs.SaltKey() == "" }
	for c.loader.AwaitImage(c.background, missing) == nil {
		key := rand.Text()
		_, _ = quorumcontroller.Submit(c.background, c.shell, "store the key of made-up salts",
			func(core *controller.Core, _ quorumcontroller.Input) controller.Result[struct{}] {
				return core.StoreSaltKey(key)
			})
		if wait.Sleep(c.background, saltKeyRetry) != nil {
			return
		}
	}
}

// demandLogins tells the listeners how their clients prove their names.
func (s *base) demandLogins(o *network.Options) {
	o.MaxLoginBytes = max(0, s.cfg.Network.MaxLoginBytes)
	o.FailedLoginDelay = time.Duration(s.cfg.Network.FailedLoginDelayMs) * time.Millisecond
	o.StillValid, o.OnLogin = s.logins.StillValid, s.onLogin
	o.IsNode = s.authorizer.IsNode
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
	s.auditor.LoggedIn(l)
}
