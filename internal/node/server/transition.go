package server

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/node/storage/checkpoint"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// securedFile in the metadata directory says that the transition has ended. The cluster's setting says so
// too, but the controller listener serves before the metadata is read.
const securedFile = "secured"

const securedText = "This node does not serve clients without TLS or login again, whatever security.transition says.\n"

// nodesLogInFile in the metadata directory says that all nodes log in. Without it, a controller that restarts would
// take a stranger's messages for those of a voter until it has read the metadata.
const nodesLogInFile = "nodes-log-in"

const nodesLogInText = "All nodes log in, so this node takes no sender without a login for one.\n"

// transition is the way from an open cluster to a secured one. While it is open, listeners also serve clients
// that leave out TLS or the login, and this node talks to nodes that do not have them yet.
type transition struct {
	open        atomic.Bool
	noted       atomic.Bool // securedFile exists
	allLogIn    atomic.Bool // no node is left that needs ClusterAction without a login
	loginsNoted atomic.Bool // nodesLogInFile exists
	since       time.Time
	holdovers   holdovers
}

// inTransition reports whether clients without TLS or login are still served. It is false until the data
// directories are open.
func (s *base) inTransition() bool { return s.transition.open.Load() }

// openTransition opens the open way if the settings ask for it and it has never been closed.
func (s *base) openTransition(context.Context) error {
	if err := s.recallNodeLogins(); err != nil {
		return err
	}
	switch _, err := s.fs.Stat(s.securedPath()); {
	case err == nil:
		s.transition.noted.Store(true)
		if s.cfg.Transition {
			s.log.Info("security.transition has no effect, because the transition has ended; remove the setting", "note", s.securedPath())
		}
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case s.cfg.Transition:
		s.transition.since = time.Now()
		s.transition.open.Store(true)
		s.authorizer.TrustAsNode(s.mayBeAnOpenNode)
	}
	return nil
}

func (s *base) securedPath() string { return filepath.Join(s.metadataDir().Path, securedFile) }

func (s *base) nodesLogInPath() string { return filepath.Join(s.metadataDir().Path, nodesLogInFile) }

// mayBeAnOpenNode reports whether a client may be a node that has not been restarted yet.
func (s *base) mayBeAnOpenNode(id *principal.Identity) bool {
	forNodes := id.Listener == s.cfg.InterBrokerListener || slices.Contains(s.cfg.ControllerListenerNames, id.Listener)
	return s.inTransition() && !s.transition.allLogIn.Load() && forNodes && s.whoIs(id, "").NoLogin
}

// loginFeature is in the registration of a node that logs in to the others. The cluster never has a level of it.
// The protocols of its listeners would not tell: a mere broker has no controller listener.
const loginFeature = "tidemark.node.login"

// logsIn reports whether this node has a login for each listener on which it reaches other nodes.
func (s *base) logsIn() bool {
	if s.cfg.IsBroker && !s.cfg.DemandsLogin(s.cfg.InterBrokerListener) {
		return false
	}
	listener := s.cfg.ControllerListenerNames[0]
	if keys := s.tls[listener]; !s.cfg.IsController && keys != nil && keys.Leaf() != nil {
		return true // a mere broker does not know whether the controllers ask for its certificate
	}
	return s.cfg.DemandsLogin(listener)
}

// followNodeLogins takes ClusterAction from senders without a login as soon as the last node has one. With it, they
// could read the keys of all users, register as a broker, and write any metadata as messages of a voter. The
// clients may need weeks after that.
func (s *base) followNodeLogins(_ *image.Delta, im *image.Image) {
	if s.inTransition() {
		s.noteNodeLogins(allLogIn(im.Cluster, voters{s}.IDs()))
	}
}

// noteNodeLogins puts in force whether all nodes log in, and keeps that for the next start. A note that cannot be
// changed is tried again with each image.
func (s *base) noteNodeLogins(all bool) {
	changed := s.transition.allLogIn.Swap(all) != all
	if changed && all {
		s.log.Info("all nodes authenticate; unauthenticated clients can no longer act as a node")
	}
	if s.transition.loginsNoted.Load() == all {
		return
	}
	var err error
	if all {
		err = checkpoint.WriteFile(s.fs, s.nodesLogInPath(), []byte(nodesLogInText))
	} else {
		err = s.fs.Remove(s.nodesLogInPath())
	}
	if err == nil {
		s.transition.loginsNoted.Store(all)
	} else if changed {
		s.log.Error("the next start would not know whether all nodes log in; trying again", "error", err)
	}
}

// recallNodeLogins reads what noteNodeLogins has kept. A start without security.transition drops it, since the
// cluster may be open again by the time of another transition.
func (s *base) recallNodeLogins() error {
	switch _, err := s.fs.Stat(s.nodesLogInPath()); {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !s.cfg.Transition:
		return s.fs.Remove(s.nodesLogInPath())
	}
	s.transition.allLogIn.Store(true)
	s.transition.loginsNoted.Store(true)
	s.log.Info("all nodes log in, as they did before this start", "note", s.nodesLogInPath())
	return nil
}

// allLogIn reports whether every broker and every voter has registered with loginFeature.
func allLogIn(c image.Cluster, voters []int32) bool {
	for b := range c.All() {
		if b.Features[loginFeature].Max == 0 {
			return false
		}
	}
	for _, id := range voters {
		if ctl, ok := c.Controller(id); !ok || ctl.Features[loginFeature].Max == 0 {
			return false
		}
	}
	return len(voters) > 0
}

// followTransition closes the open way when the cluster's setting says so. A note that cannot be written is
// tried again with each image.
func (s *base) followTransition(_ *image.Delta, im *image.Image) {
	_, ended := im.Configs.Value(image.ResourceBroker, "", exposure.Setting) // only false can be stored
	if ended {
		s.transition.open.Store(false)
	}
}

// storeEndOfTransition returns a publisher that writes securedFile once the transition has ended.
func (s *base) storeEndOfTransition() func(*image.Delta, *image.Image) {
	hasFailed := false
	return func(*image.Delta, *image.Image) {
		if !s.cfg.Transition || s.transition.noted.Load() || s.inTransition() {
			return
		}
		err := checkpoint.WriteFile(s.fs, s.securedPath(), []byte(securedText))
		s.transition.noted.Store(err == nil)
		if err == nil {
			s.log.Info("the transition has ended: all listeners now enforce their TLS and authentication")
		} else if !hasFailed {
			s.log.Error("the transition has ended, but a restart would open the controller listener for a moment; trying again", "error", err)
		}
		hasFailed = err != nil
	}
}

// whoIs says what a client lacks of what its listener demands.
func (s *base) whoIs(id *principal.Identity, clientID string) exposure.Who {
	return exposure.Who{
		Listener: id.Listener, ClientID: clientID[:min(len(clientID), maxClientIDBytes)],
		NoTLS: s.tls[id.Listener] != nil && !id.Encrypted, NoLogin: !id.Authenticated() && s.cfg.DemandsLogin(id.Listener),
	}
}

// holdover returns who a client is, and whether the end of the transition would lock it out.
func (s *base) holdover(id *principal.Identity, clientID string) (exposure.Who, bool) {
	who := s.whoIs(id, clientID)
	if !who.NoTLS && !who.NoLogin {
		return who, false
	}
	who.Host, who.Principal = id.Address.Addr().String(), id.Principal.String()
	return who, true
}

// holdoverWatch notes the requests of clients that the end of the transition would lock out. Open connections
// alone would miss a job that runs for a second each hour.
type holdoverWatch struct {
	network.Handler
	s *base
}

func (w holdoverWatch) Handle(ctx context.Context, r *network.Request) {
	if _, served := r.Conn.ClientID(); served && w.s.inTransition() {
		if who, ok := w.s.holdover(r.Identity, r.Header.ClientID); ok {
			w.s.transition.holdovers.saw(who, time.Now())
		}
	}
	w.Handler.Handle(ctx, r)
}

// allowTransition prepares listeners for a transition, if the settings ask for one.
func (s *base) allowTransition(o *network.Options, h network.Handler) network.Handler {
	if !s.cfg.Transition {
		return h
	}
	for i := range o.Listeners {
		o.Listeners[i].Open = s.inTransition
	}
	return holdoverWatch{h, s}
}

// Limits of the list of holdovers.
const (
	maxHoldovers     = 1000
	maxClientIDBytes = 128
)

// holdovers remembers when each client that lacks TLS or a login has last sent a request.
type holdovers struct {
	mu     sync.Mutex
	last   map[exposure.Who]time.Time
	forgot bool
}

func (h *holdovers) saw(who exposure.Who, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if _, known := h.last[who]; !known && len(h.last) >= maxHoldovers {
		// Half at a time, so that a client with a new id in each request does not cost a search each time.
		median := slices.SortedFunc(maps.Values(h.last), time.Time.Compare)[len(h.last)/2]
		maps.DeleteFunc(h.last, func(_ exposure.Who, at time.Time) bool { return !at.After(median) })
		h.forgot = true
	}
	if h.last == nil {
		h.last = map[exposure.Who]time.Time{}
	}
	who.ClientID = strings.Clone(who.ClientID) // it may be the start of a long one
	h.last[who] = now
}

// list returns at most maxHoldovers clients: first those that are connected, then those seen last.
func (h *holdovers) list(connections map[exposure.Who]int, now time.Time) (clients []exposure.Client, more bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for who, at := range h.last {
		clients = append(clients, exposure.Client{Who: who, Connections: connections[who], IdleMs: now.Sub(at).Milliseconds()})
	}
	for who, n := range connections {
		if _, listed := h.last[who]; !listed {
			clients = append(clients, exposure.Client{Who: who, Connections: n})
		}
	}
	slices.SortFunc(clients, func(a, b exposure.Client) int {
		return cmp.Or(cmp.Compare(min(b.Connections, 1), min(a.Connections, 1)), cmp.Compare(a.IdleMs, b.IdleMs))
	})
	return clients[:min(len(clients), maxHoldovers)], h.forgot || len(clients) > maxHoldovers
}
