package config

import (
	"cmp"
	"errors"
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
)

// OAuth says which tokens OAUTHBEARER accepts.
type OAuth struct {
	// The key set is at KeySetURL, or else in KeySetFile. Setting is the name under which that was written.
	KeySetURL, KeySetFile, Setting string
	// TLS is for KeySetURL. As in Kafka, it comes from the ssl.* options of the JAAS entry.
	TLS tlsconf.Settings

	RefreshMs, RetryBackoffMs, RetryBackoffMaxMs int64

	Issuer           string
	Audiences        []string
	SubjectClaim     string
	ClockSkewSeconds int
}

func buildOAuth(v view, listener string, m jaas.Module) (o OAuth, err error) {
	const keySet = "sasl.oauthbearer.jwks.endpoint.url"
	o = OAuth{
		Setting:           cmp.Or(v.written[keySet], keySet),
		RefreshMs:         v.r.Long("sasl.oauthbearer.jwks.endpoint.refresh.ms"),
		RetryBackoffMs:    v.r.Long("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms"),
		RetryBackoffMaxMs: v.r.Long("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms"),
		Issuer:            v.r.String("sasl.oauthbearer.expected.issuer"),
		Audiences:         v.r.List("sasl.oauthbearer.expected.audience"),
		SubjectClaim:      v.r.String("sasl.oauthbearer.sub.claim.name"),
		ClockSkewSeconds:  v.r.Int("sasl.oauthbearer.clock.skew.seconds"),
	}
	address := v.r.String("sasl.oauthbearer.jwks.endpoint.url")
	var refused Errors
	for _, need := range []struct {
		missing  bool
		key, why string
	}{
		{address == "", keySet, "tokens without a signature are never accepted"},
		{o.Issuer == "", "sasl.oauthbearer.expected.issuer", "one key set may sign for several issuers"},
		{len(o.Audiences) == 0, "sasl.oauthbearer.expected.audience", "a token for any other service would do"},
		{o.SubjectClaim == "", "sasl.oauthbearer.sub.claim.name", "that claim names the user"},
	} {
		if need.missing {
			refused = append(refused, v.refuse(need.key, "is needed for OAUTHBEARER on listener %s: %s", listener, need.why))
		}
	}
	if len(refused) > 0 {
		return o, refused.orNil()
	}
	if o.KeySetURL, o.KeySetFile, err = placeOfKeySet(address); err != nil {
		e := v.refuse(keySet, "%v", err)
		e.Value = "" // it may hold a password
		return o, e
	}
	entry := mechanismPrefix(listener, principal.OAuthBearer) + "sasl.jaas.config"
	for _, option := range slices.Sorted(maps.Keys(m.Options)) {
		if strings.HasPrefix(option, "unsecuredValidator") || strings.HasPrefix(option, "oauth.") {
			return o, v.l.refuse(entry, "the option %s would not be enforced; tokens are checked by the settings sasl.oauthbearer.*", option)
		}
	}
	o.TLS, err = tlsconf.ForClient(func(key string) (string, string, bool) {
		value, ok := m.Options[key]
		return value, entry + ": " + key, ok
	})
	return o, TLSError(err)
}

func placeOfKeySet(address string) (web, file string, err error) {
	u, err := url.Parse(address)
	switch {
	case err != nil:
		return "", "", errors.New("is not a URL")
	case u.User != nil:
		return "", "", errors.New("has a user or a password, which DescribeConfigs would show")
	case u.Scheme == "file" && u.Host == "" && cmp.Or(u.Path, u.Opaque) != "":
		return "", cmp.Or(u.Path, u.Opaque), nil
	case u.Scheme == "https" && u.Host != "", u.Scheme == "http" && isLoopback(u.Hostname()):
		return address, "", nil
	case u.Scheme == "http":
		return "", "", errors.New("has no TLS, so whoever answers at that address could log in as anybody; use an https or a file URL")
	}
	return "", "", errors.New("must be https://HOST/PATH or file:///PATH")
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return host == "localhost" || err == nil && ip.IsLoopback()
}

// Kerberos says which tickets GSSAPI accepts.
type Kerberos struct {
	Keytab string
	// Service, Host and Realm are the principal SERVICE/HOST@REALM for which the tickets must be.
	Service, Host, Realm string
	Rules                principal.KerberosRules
	// Setting is the name of the JAAS entry, for errors.
	Setting string
}

func buildKerberos(v view, listener string, m jaas.Module) (k Kerberos, err error) {
	k = Kerberos{Keytab: m.Options["keyTab"], Setting: mechanismPrefix(listener, principal.GSSAPI) + "sasl.jaas.config"}
	if m.Class == "" {
		return k, v.refuse("sasl.enabled.mechanisms", "listener %s has GSSAPI, which is the default, and no JAAS entry for it: "+
			"name the mechanisms that you want, such as SCRAM-SHA-512, or set %s", listener, k.Setting)
	}
	name, realm, _ := strings.Cut(m.Options["principal"], "@")
	k.Service, k.Host, _ = strings.Cut(name, "/")
	if k.Realm = realm; k.Keytab == "" || k.Service == "" || k.Host == "" || k.Realm == "" {
		return k, v.l.refuse(k.Setting, `GSSAPI needs the options keyTab="PATH" and principal="SERVICE/HOST@REALM", here or in the JAAS file`)
	}
	if k.Rules, err = principal.ParseKerberosRules(v.r.List("sasl.kerberos.principal.to.local.rules")); err != nil {
		return k, v.refuse("sasl.kerberos.principal.to.local.rules", "%v", err)
	}
	return k, nil
}
