package config

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// secretsDir is where apache/kafka and confluentinc/cp-kafka expect stores and their passwords.
const secretsDir = "/etc/kafka/secrets"

// bitnamiCertDirs are the places where Bitnami's image finds stores. The first wins.
var bitnamiCertDirs = []string{"/bitnami/kafka/config/certs", "/opt/bitnami/kafka/config/certs"}

// imageTLS turns the images' own variables for TLS into ssl.* settings. Those that are given directly
// win. Like the images, it does nothing without a TLS listener.
func (l *loader) imageTLS() error {
	mapped, _ := parseProtocolMap(l.values["listener.security.protocol.map"].value) // build reports an error
	secure := slices.DeleteFunc(l.listenerNames(), func(name string) bool {
		protocol, ok := mapped[name]
		if !ok {
			protocol = protocolIDs[name]
		}
		return protocol != protocolSSL && protocol != protocolSASLSSL
	})
	if len(secure) == 0 {
		return nil
	}
	if err := l.secretsTLS(); err != nil || !l.bitnami {
		return err
	}
	return l.bitnamiTLS(secure)
}

func (l *loader) secretsTLS() error {
	for _, v := range []struct{ name, key string }{
		{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location"}, {"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location"},
		{"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password"}, {"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password"},
		{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password"},
	} {
		if l.env[v.name] == "" {
			continue
		}
		g := given{value: path.Join(secretsDir, l.env[v.name]), origin: "environment " + v.name, from: fromImage}
		if strings.HasSuffix(v.key, ".password") {
			text, err := l.readText(g.value)
			if err != nil {
				return &Error{Key: v.name, Value: l.env[v.name], Reason: err.Error()}
			}
			g.value = trim(text)
		}
		l.putUnlessSet(v.key, g)
	}
	return nil
}

// bitnamiTLS follows Bitnami's image, in which clients need a certificate unless a variable says otherwise.
func (l *loader) bitnamiTLS(listeners []string) error {
	kind := cmp.Or(l.env["KAFKA_TLS_TYPE"], "JKS")
	type variable struct{ name, key, otherwise string }
	variables := []variable{
		{"KAFKA_TLS_CLIENT_AUTH", "ssl.client.auth", "required"},
		{"KAFKA_TLS_TYPE", "ssl.keystore.type", kind}, {"KAFKA_TLS_TYPE", "ssl.truststore.type", kind},
		{"KAFKA_TLS_TRUSTSTORE_FILE", "ssl.truststore.location", l.bitnamiCert("kafka.truststore." + strings.ToLower(kind))},
		{"KAFKA_CERTIFICATE_PASSWORD", "ssl.key.password", ""},
	}
	for _, name := range listeners {
		variables = append(variables, variable{"KAFKA_TLS_" + name + "_CLIENT_AUTH", ListenerPrefix(name) + "ssl.client.auth", ""})
	}
	if kind != "PEM" {
		variables = append(variables, variable{"KAFKA_CERTIFICATE_PASSWORD", "ssl.keystore.password", ""},
			variable{"KAFKA_CERTIFICATE_PASSWORD", "ssl.truststore.password", ""})
		l.putUnlessSet("ssl.keystore.location", bitnamiDefault(l.bitnamiCert("kafka.keystore.jks")))
	}
	for _, v := range variables {
		g, err := l.scriptVariable(v.name)
		if err != nil {
			return err
		}
		if g = cmp.Or(g, bitnamiDefault(v.otherwise)); g.value != "" {
			l.putUnlessSet(v.key, g)
		}
	}
	if kind != "PEM" || !l.unset("ssl.keystore.location") || !l.unset("ssl.keystore.key") {
		return nil
	}
	for _, f := range []struct{ name, key string }{{"kafka.keystore.key", "ssl.keystore.key"}, {"kafka.keystore.pem", "ssl.keystore.certificate.chain"}} {
		text, err := l.readText(l.bitnamiCert(f.name))
		if err != nil {
			return &Error{Key: "KAFKA_TLS_TYPE", Value: kind, Reason: err.Error()}
		}
		l.putUnlessSet(f.key, bitnamiDefault(text))
	}
	return nil
}

func bitnamiDefault(value string) given {
	return given{value: value, origin: "the defaults of Bitnami's image", from: fromImage}
}

// bitnamiCert returns the path of a store: where it is, or else where it should be.
func (l *loader) bitnamiCert(name string) string {
	at := slices.IndexFunc(bitnamiCertDirs, func(dir string) bool { return l.exists(path.Join(dir, name)) })
	return path.Join(bitnamiCertDirs[max(at, 0)], name)
}
