package server

import (
	"crypto/x509"
	"testing"

	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

func TestCertificateWithoutASubjectIsServedWhereNoNameIsNeeded(t *testing.T) {
	nameless := &x509.Certificate{RawSubject: []byte{0x30, 0}}
	for setting, served := range map[string]bool{
		"ssl.client.auth=none":                                           true,
		"ssl.principal.mapping.rules=DEFAULT":                            true,
		withAuthorizer:                                                   false,
		"ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/":                 false,
		"listener.name.a.ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/": false,
	} {
		s := withListeners(t, "A:SSL", setting)
		if err := s.openLogins(t.Context()); err != nil {
			t.Fatal(err)
		}
		o := network.Options{Listeners: []network.Listener{{Name: "A"}}}
		s.demandLogins(&o)
		if who, err := o.Listeners[0].Certificates(nameless); (err == nil) != served || served && who != principal.Anonymous {
			t.Errorf("%s: %v, %v", setting, who, err)
		}
		s.logins.Close()
	}
}
