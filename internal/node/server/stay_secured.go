package server

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Settings get lost: a file is not mounted, an upgrade forgets its values, or an edit drops a line. The defaults would then
// serve the data of a secured node to everybody, or to every user. So the node's record says whether it was secured and
// whether it enforced ACLs, and a start that loses either is refused. Listeners and mechanisms may come and go.

// hasLogin reports whether a listener demands a login. A broker is judged by its own listeners, since a login at its
// controller protects no records.
func (s *base) hasLogin() bool {
	listeners := s.cfg.Listeners
	if !s.cfg.IsBroker {
		listeners = s.cfg.ControllerListeners
	}
	return slices.ContainsFunc(listeners, func(e types.Endpoint) bool { return s.cfg.DemandsLogin(e.Listener) })
}

// isSecured reports whether the settings put anything in the way of a client without a login.
func (s *base) isSecured() bool {
	return s.hasLogin() || !s.authorizer.IsSuperUser(principal.Anonymous) && !s.cfg.Authorizer.AllowIfNoACL
}

// enforcesACLs reports whether the node has an authorizer, and clients that it applies to. authorizer.mode=observe
// still counts, since a super user sets that on purpose and for a while.
func (s *base) enforcesACLs() bool {
	return s.authorizer.Enforces() && (s.hasLogin() || !s.authorizer.IsSuperUser(principal.Anonymous))
}

// checkStaysSecured refuses a start with less security than the node has had, unless the settings ask for that.
func (s *base) checkStaysSecured() error {
	if s.cfg.AllowOpen && s.isSecured() {
		s.log.Warn("security.allow.open would let this node start open if its security settings got lost; remove it")
	}
	return s.checkKeepsSecurity(s.dirs.Security())
}

func (s *base) checkKeepsSecurity(wasSecured, enforcedACLs bool) error {
	switch {
	case s.cfg.AllowOpen:
	case wasSecured && !s.isSecured():
		return fmt.Errorf("%w: this node was secured, but its settings now have no login and no ACLs, so everybody could read and "+
			"delete its records. Put the security settings back. To open it on purpose, start it once with security.allow.open=true", config.ErrRefused)
	case enforcedACLs && !s.enforcesACLs():
		cause, fix := "authorizer.class.name is not set", "Set authorizer.class.name="+config.StandardAuthorizer
		if s.authorizer.Enforces() {
			cause, fix = "every client is now the super user User:ANONYMOUS", "Require a login, or remove it from super.users"
		}
		return fmt.Errorf("%w: this node was secured with ACLs, but %s, so any client could read and delete any topic. "+
			"%s. To turn ACLs off on purpose, start it once with security.allow.open=true", config.ErrRefused, cause, fix)
	}
	return nil
}

// followSecurity notes the node's security, once its cluster has accepted it. So settings that have never worked can be
// rolled back. So can those of a transition, during which the node is open.
func (s *base) followSecurity(_ *image.Delta, im *image.Image) {
	if s.isRegisteredIn(im) {
		closed := !s.inTransition()
		s.dirs.NoteSecurity(closed && s.isSecured(), closed && s.enforcesACLs())
	}
}
