package config

import (
	"cmp"
	"path"
	"slices"
	"strings"
)

// secretsDir is where apache/kafka and confluentinc/cp-kafka expect stores and their passwords.
const secretsDir = "/etc/kafka/secrets"

// protocolOf returns the security protocol of a listener before the settings are checked.
func (l *loader) protocolOf(listener string) int16 {
	mapped, _ := parseProtocolMap(l.values["listener.security.protocol.map"].value) // build reports an error
	if protocol, ok := mapped[listener]; ok {
		return protocol
	}
	return protocolIDs[listener]
}

// imageTLS turns the images' own variables for TLS into ssl.* settings. Like the images, it does nothing without a
// TLS listener.
func (l *loader) imageTLS() {
	// A mere broker needs a store for the controllers' listener, which is not among its own.
	names := append(l.listenerNames(), SplitList(strings.ToUpper(l.values["controller.listener.names"].value))...)
	secure := slices.DeleteFunc(names, func(name string) bool {
		return l.protocolOf(name) != protocolSSL && l.protocolOf(name) != protocolSASLSSL
	})
	if len(secure) == 0 {
		return
	}
	l.secretsTLS()
	if l.bitnami {
		l.bitnamiTLS(secure)
	}
}

// secretsTLS follows apache/kafka and confluentinc/cp-kafka. Their scripts look at these variables if the name of an
// advertised listener ends with SSL, and at those of the trust store only if clients show certificates. Then they win
// over the settings that the image was given. Otherwise they fill what is not set.
func (l *loader) secretsTLS() {
	forKeys := strings.Contains(l.values["advertised.listeners"].value, "SSL://")
	forTrust := forKeys && strings.Contains(l.values["ssl.client.auth"].value, "requ")
	for _, v := range []struct {
		name, key string
		wins      bool
	}{
		{"KAFKA_SSL_KEYSTORE_FILENAME", "ssl.keystore.location", forKeys},
		{"KAFKA_SSL_KEYSTORE_CREDENTIALS", "ssl.keystore.password", forKeys},
		{"KAFKA_SSL_KEY_CREDENTIALS", "ssl.key.password", forKeys},
		{"KAFKA_SSL_TRUSTSTORE_FILENAME", "ssl.truststore.location", forTrust},
		{"KAFKA_SSL_TRUSTSTORE_CREDENTIALS", "ssl.truststore.password", forTrust},
	} {
		g := l.variable(v.name)
		if g.value == "" {
			continue
		}
		g.value = path.Join(secretsDir, g.value)
		if strings.HasSuffix(v.key, ".password") {
			g.value = trim(l.fileOfVariable(v.name, g.value))
			g = l.pasted(v.key, g)
		}
		switch other, set := l.values[v.key]; {
		case !set:
			l.values[v.key] = g
		case trim(other.value) == g.value:
		case v.wins && other.from != fromOwn:
			l.values[v.key] = g
			l.warn("%s from %s has no effect: as in Kafka's images, %s wins", v.key, other.origin, v.name)
		default:
			l.warn("%s has no effect: %s from %s wins", v.name, v.key, other.origin)
		}
	}
}

// bitnamiTLS follows Bitnami's image, in which clients need a certificate unless a variable says otherwise. Settings
// that are given directly win.
func (l *loader) bitnamiTLS(listeners []string) {
	set := func(key, variable, otherwise string) {
		if g := cmp.Or(l.variable(variable), bitnamiDefault(otherwise)); g.value != "" {
			l.putUnlessSet(key, l.pasted(key, g))
		}
	}
	kind := strings.ToUpper(cmp.Or(l.variable("KAFKA_TLS_TYPE").value, "JKS"))
	set("ssl.client.auth", "KAFKA_TLS_CLIENT_AUTH", "required")
	for _, name := range listeners {
		set(ListenerPrefix(name)+"ssl.client.auth", "KAFKA_TLS_"+name+"_CLIENT_AUTH", "")
	}
	set("ssl.keystore.type", "KAFKA_TLS_TYPE", kind)
	set("ssl.truststore.type", "KAFKA_TLS_TYPE", kind)
	if l.unset("ssl.truststore.certificates") {
		set("ssl.truststore.location", "KAFKA_TLS_TRUSTSTORE_FILE", l.bitnamiConfig("certs/kafka.truststore."+strings.ToLower(kind)))
	}
	set("ssl.key.password", "KAFKA_CERTIFICATE_PASSWORD", "")
	switch {
	case kind != "PEM":
		set("ssl.keystore.password", "KAFKA_CERTIFICATE_PASSWORD", "")
		set("ssl.truststore.password", "KAFKA_CERTIFICATE_PASSWORD", "")
		l.putUnlessSet("ssl.keystore.location", bitnamiDefault(l.bitnamiConfig("certs/kafka.keystore.jks")))
	case l.unset("ssl.keystore.location") && l.unset("ssl.keystore.key"):
		text := func(name string) given {
			return bitnamiDefault(l.fileOfVariable("KAFKA_TLS_TYPE", l.bitnamiConfig(name)))
		}
		l.putUnlessSet("ssl.keystore.key", text("certs/kafka.keystore.key"))
		l.putUnlessSet("ssl.keystore.certificate.chain", text("certs/kafka.keystore.pem"))
	}
}

func bitnamiDefault(value string) given {
	return given{value: value, origin: "the defaults of Bitnami's image", from: fromImage}
}
