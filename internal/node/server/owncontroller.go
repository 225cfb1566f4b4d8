package server

import (
	"crypto/rand"
	"maps"
	"slices"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// Security protocols, as in types.Endpoint.
const (
	protocolPlaintext     int16 = 0
	protocolSASLPlaintext int16 = 2
)

// hasOwnController reports whether the controller listener is the one that a single node gets by default. It is on a
// free port of loopback, so no other node can find it.
func hasOwnController(cfg *config.ServerConfig) bool {
	if !cfg.IsBroker || len(cfg.Voters)+len(cfg.BootstrapServers) > 0 || len(cfg.ControllerListeners) != 1 {
		return false
	}
	e := cfg.ControllerListeners[0]
	return e.Host == "127.0.0.1" && e.Port == 0 && e.SecurityProtocol == protocolPlaintext
}

// lockOwnController gives that listener a login on a secured node. Otherwise each program on the machine could
// add a user there, or read the keys of all. The node is a super user, with a name and a password that are made at each
// start. So no other listener knows that name, and nothing has to be stored.
func lockOwnController(cfg config.ServerConfig) config.ServerConfig {
	if !cfg.Secured() || !hasOwnController(&cfg) {
		return cfg
	}
	listener := cfg.ControllerListeners[0].Listener
	login := config.NodeLogin{Mechanism: principal.Scram256, User: "this-node-" + rand.Text(), Password: rand.Text()}
	mechanisms := []string{login.Mechanism}
	cfg.SASL = with(cfg.SASL, listener, config.SASL{
		Mechanisms: mechanisms, ForNodes: mechanisms,
		JAAS: map[string]jaas.Module{login.Mechanism: {Options: map[string]string{"username": login.User, "password": login.Password}}},
	})
	cfg.NodeLogins = with(cfg.NodeLogins, listener, login)
	cfg.ListenerProtocols = with(cfg.ListenerProtocols, listener, protocolSASLPlaintext)
	for _, list := range []*[]types.Endpoint{&cfg.ControllerListeners, &cfg.ControllerAdvertised} {
		*list = slices.Clone(*list)
		(*list)[0].SecurityProtocol = protocolSASLPlaintext
	}
	cfg.Authorizer.SuperUsers = append(slices.Clip(cfg.Authorizer.SuperUsers), principal.User(login.User))
	return cfg
}

// with returns a copy of a map by listener, with the value of one listener replaced.
func with[V any](byListener map[string]V, listener string, value V) map[string]V {
	out := map[string]V{}
	maps.Copy(out, byListener)
	out[listener] = value
	return out
}
