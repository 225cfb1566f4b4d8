package config

import (
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
)

// AdminTLS tells where the admin listener gets its certificate from. The zero value means plain HTTP.
type AdminTLS struct {
	// Listener is the one whose certificate it shares, or "".
	Listener string
	// Own are the settings of a certificate of its own, or nil.
	Own *tlsconf.Settings
}

// AdminAddress returns the admin listener of a server with these sources, or "" if it has none. It checks no other
// setting, because the script that starts the server may add some that the caller does not see.
func AdminAddress(src ServerSources) (address string, https bool, err error) {
	l := newLoader(src)
	if err := l.readSources(); err != nil {
		return "", false, err
	}
	r := Effective(ScopeBroker, l.static())
	address = trim(r.String("admin.listener"))
	if address == noAdmin {
		return "", false, nil
	}
	return address, r.String("admin.ssl.listener") != "" || r.String("admin.ssl.keystore.location") != "", nil
}

// Secured reports whether the node tells its clients apart: it has an authorizer, or a listener with SASL. TLS alone
// does not count, because releases without logins had it too, and their metrics must stay reachable.
func (c *ServerConfig) Secured() bool {
	return c.Authorizer.Enabled || len(c.SASL) > 0
}

// buildAdmin reads the settings of HTTPS and of single sign-on.
func (l *loader) buildAdmin(c *ServerConfig, r Resolved) error {
	if err := l.buildAdminTLS(c, r); err != nil {
		return err
	}
	const issuerKey, idKey = "admin.console.oidc.issuer", "admin.console.oidc.client.id"
	takesTokens := false
	for _, e := range c.Listeners {
		takesTokens = takesTokens || slices.Contains(c.SASL[e.Listener].Mechanisms, principal.OAuthBearer)
	}
	switch {
	case c.Admin.OIDCIssuer == "" && c.Admin.OIDCClientID != "":
		return l.refuse(idKey, "needs %s", issuerKey)
	case c.Admin.OIDCIssuer == "":
	case !isPrivateURL(c.Admin.OIDCIssuer):
		return l.refuse(issuerKey, "must be a URL that begins with https://, or with http:// on this machine")
	case c.Admin.OIDCClientID == "":
		return l.refuse(issuerKey, "needs %s", idKey)
	case c.IsBroker && !takesTokens:
		return l.refuse(issuerKey, "the console passes the provider's tokens on to the brokers, so a listener must have OAUTHBEARER in sasl.enabled.mechanisms")
	}
	if c.Secured() && c.Admin.RegistryLogin != "shared" && slices.ContainsFunc(c.SchemaRegistry, func(u string) bool { return strings.Contains(u, "@") }) {
		l.warn("the credentials in admin.console.schema.registry are not used; with admin.console.schema.registry.login=shared, the console uses them for all its users")
	}
	return nil
}

// isPrivateURL reports whether no network can read what is sent to a URL.
func isPrivateURL(url string) bool {
	scheme, rest, _ := strings.Cut(url, "://")
	server, _, _ := strings.Cut(rest, "/")
	host, _, err := splitHostPort(server)
	if err != nil {
		host = strings.Trim(server, "[]")
	}
	return host != "" && !strings.ContainsAny(server, "@?# ") && (scheme == "https" || scheme == "http" && isLoopback(host))
}

func (l *loader) buildAdminTLS(c *ServerConfig, r Resolved) error {
	const shared, own = "admin.ssl.listener", "admin.ssl.keystore.location"
	c.AdminTLS.Listener = strings.ToUpper(r.String("admin.ssl.listener"))
	_, encrypted := c.TLS[c.AdminTLS.Listener]
	if c.AdminTLS.Listener != "" && !(encrypted && hasListener(slices.Concat(c.Listeners, c.ControllerListeners), c.AdminTLS.Listener)) {
		return l.refuse(shared, "this node has no listener of that name with the protocol SSL or SASL_SSL")
	}
	store := map[string]string{
		"ssl.keystore.location": r.String("admin.ssl.keystore.location"), "ssl.keystore.type": r.String("admin.ssl.keystore.type"),
		"ssl.keystore.password": r.String("admin.ssl.keystore.password"), "ssl.key.password": r.String("admin.ssl.key.password"),
	}
	if store["ssl.keystore.location"] == "" {
		for _, key := range []string{"admin.ssl.key.password", "admin.ssl.keystore.password", "admin.ssl.keystore.type"} {
			if !l.unset(key) {
				return l.refuse(key, "needs %s", own)
			}
		}
		return nil
	}
	if c.AdminTLS.Listener != "" {
		return l.refuse(shared, "is set together with %s; set one of them", own)
	}
	defaults := Effective(ScopeBroker)
	settings, err := tlsconf.ForServer(func(key string) (string, string, bool) {
		if v, ok := store[key]; ok {
			return v, "admin." + key, v != "" || !l.unset("admin."+key)
		}
		v, ok := defaults.Lookup(key)
		return v, key, ok
	})
	if err != nil {
		return l.locate(TLSError(err))
	}
	c.AdminTLS.Own = &settings
	return nil
}
