package tlsconf

import (
	"crypto/tls"
	"slices"
	"strings"
)

var servedVersions = map[string]uint16{"TLSv1.2": tls.VersionTLS12, "TLSv1.3": tls.VersionTLS13}

// oldVersions are broken (RFC 8996). Old guides list them, and Java leaves them out without a word.
var oldVersions = []string{"TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello", "SSLv2", "SSL"}

// versions reads ssl.enabled.protocols.
func (p *parser) versions() {
	const key = "ssl.enabled.protocols"
	list := splitList(p.text(key))
	if len(list) == 0 {
		list = []string{"TLSv1.2", "TLSv1.3"}
	}
	var enabled []uint16
	var old []string
	for _, name := range list {
		switch id, served := servedVersions[name]; {
		case served:
			enabled = append(enabled, id)
		case slices.Contains(oldVersions, name):
			old = append(old, name)
		default:
			p.refuseVersion(key, name)
		}
	}
	if len(enabled) == 0 {
		p.refuseValue(key, strings.Join(list, ","), "is broken and not served (RFC 8996): use TLSv1.2 or TLSv1.3")
		return
	}
	if len(old) > 0 && !p.s.client { // a command would say it each time, and loses nothing
		p.warn(key, "left out, because broken (RFC 8996): %s", strings.Join(old, ", "))
	}
	p.s.MinVersion = slices.Min(enabled)
	p.s.MaxVersion = slices.Max(enabled)
}

// newestVersion reads ssl.protocol, the newest version that is used (SslConfigs.SSL_PROTOCOL_DOC). It never leaves
// nothing: in Java it only chooses defaults, and the lists of versions and suites come before those.
func (p *parser) newestVersion() {
	const key = "ssl.protocol"
	name := p.text(key)
	is := func(other string) bool { return strings.EqualFold(name, other) }
	switch {
	case slices.ContainsFunc([]string{"", "TLS", "SSL", "TLSv1.3"}, is):
	case is("TLSv1.2"):
		p.s.MaxVersion = p.s.MinVersion
	case !slices.ContainsFunc(oldVersions, is):
		p.refuseVersion(key, name)
	case !p.s.client:
		p.warn(key, "%s is broken (RFC 8996), so only ssl.enabled.protocols counts", name)
	}
}

func (p *parser) refuseVersion(key, name string) {
	p.refuseValue(key, name, "is no TLS version; did you mean %s?", nearest(name, []string{"TLSv1.2", "TLSv1.3"}))
}
