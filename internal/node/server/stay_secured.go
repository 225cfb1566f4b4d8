package server

import (
	"fmt"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Settings get lost as a whole: a file is not mounted, or an upgrade forgets its values. The defaults would then serve
// the data of a secured node to everybody. So the node's record says whether it was secured, and only the step from there
// to wholly open is refused. Any listener or mechanism may come and go while one login or the ACLs remain.

// isSecured reports whether the settings put anything in the way of a client without a login. A broker is judged by its
// own listeners, since a login at its controller protects no records.
func (s *base) isSecured() bool {
	listeners := s.cfg.Listeners
	if !s.cfg.IsBroker {
		listeners = s.cfg.ControllerListeners
	}
	hasLogin := slices.ContainsFunc(listeners, func(e types.Endpoint) bool { return s.cfg.DemandsLogin(e.Listener) })
	hasACLs := !s.authorizer.IsSuperUser(principal.Anonymous) && !s.cfg.Authorizer.AllowIfNoACL
	return hasLogin || hasACLs
}

// checkStaysSecured refuses to open a node that was secured, unless the settings ask for that.
func (s *base) checkStaysSecured() error {
	switch secured := s.isSecured(); {
	case secured && s.cfg.AllowOpen:
		s.log.Warn("security.allow.open would let this node start open if its security settings got lost; remove it")
	case !secured && !s.cfg.AllowOpen && s.dirs.WasSecured():
		return fmt.Errorf("%w: this node was secured, but its settings now have no login and no ACLs, so everybody could read and "+
			"delete its records. Put the security settings back. To open it on purpose, start it once with security.allow.open=true", config.ErrRefused)
	}
	return nil
}

// followSecurity notes whether the node is secured, once its cluster has accepted it. So settings that have never worked
// can be taken back. So can those of a transition, during which the node is open.
func (s *base) followSecurity(_ *image.Delta, im *image.Image) {
	if s.isRegisteredIn(im) {
		s.dirs.NoteSecured(s.isSecured() && !s.inTransition())
	}
}
