package handlers

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/acl"
	"github.com/tidemark-io/tidemark/internal/config"
	"github.com/tidemark-io/tidemark/internal/principal"
)

var root = principal.User("root")

// enforcing returns an authorizer that has loaded some entries. Its super user is root.
func enforcing(t testing.TB, entries ...acl.Entry) *Authorizer {
	t.Helper()
	a := NewAuthorizer(config.AuthorizerConfig{Enabled: true})
	a.policy.Store(&acl.Policy{Index: acl.NewIndex(entries...), SuperUsers: []principal.Principal{root}})
	return a
}
