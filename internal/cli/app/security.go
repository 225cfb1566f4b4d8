package app

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/magiconair/properties"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/cli/app/dial"
	"github.com/tidemark-io/tidemark/internal/tlsconf"
)

// clientKeys are the settings of --command-config that have an effect.
var clientKeys = []string{
	"bootstrap.servers", "security.protocol", "ssl.cipher.suites", "ssl.enabled.protocols", "ssl.endpoint.identification.algorithm", "ssl.key.password",
	"ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.keystore.location", "ssl.keystore.password", "ssl.keystore.type", "ssl.protocol",
	"ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password", "ssl.truststore.type",
}

// javaKeys are settings that name Java classes or configure a Java library.
var javaKeys = []string{
	"ssl.engine.factory.class", "ssl.keymanager.algorithm", "ssl.provider", "ssl.secure.random.implementation", "ssl.trustmanager.algorithm", "security.providers",
}

// otherKeys are settings of Kafka clients that have no effect here. They are accepted,
// because several tools may share a file.
var otherKeys = []string{
	"acks", "auto.offset.reset", "batch.size", "buffer.memory", "check.crcs", "client.dns.lookup", "client.id", "client.rack", "compression.type",
	"connections.max.idle.ms", "default.api.timeout.ms", "delivery.timeout.ms", "enable.auto.commit", "enable.idempotence", "enable.metrics.push",
	"fetch.max.bytes", "fetch.max.wait.ms", "fetch.min.bytes", "group.id", "group.protocol", "isolation.level", "key.deserializer", "key.serializer", "linger.ms",
	"max.block.ms", "max.in.flight.requests.per.connection", "max.partition.fetch.bytes", "max.poll.interval.ms", "max.poll.records", "max.request.size",
	"metadata.max.age.ms", "metadata.recovery.strategy", "receive.buffer.bytes", "reconnect.backoff.max.ms", "reconnect.backoff.ms", "request.timeout.ms", "retries",
	"retry.backoff.max.ms", "retry.backoff.ms", "send.buffer.bytes", "session.timeout.ms", "socket.connection.setup.timeout.max.ms",
	"socket.connection.setup.timeout.ms", "value.deserializer", "value.serializer",
}

// loadSecurity reads --command-config, which tells how to connect to the cluster. Its
// settings have the same names as in Kafka's client.properties.
func (a *App) loadSecurity() error {
	if a.CommandConfig == "" {
		return nil
	}
	data, err := os.ReadFile(a.CommandConfig)
	if err != nil {
		return Usage("--command-config cannot be read: %v", err)
	}
	ld := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := ld.LoadBytes(data)
	if err != nil {
		return Usage("--command-config %s is not a properties file: %v", a.CommandConfig, err)
	}
	for _, k := range p.Keys() {
		if err := checkClientKey(k); err != nil {
			return Usage("--command-config %s: %v", a.CommandConfig, err)
		}
	}
	if servers := strings.TrimSpace(p.GetString("bootstrap.servers", "")); servers != "" && (a.addressed == nil || !a.addressed()) {
		a.Bootstrap = strings.FieldsFunc(servers, func(r rune) bool { return r == ',' || r == ' ' })
	}
	switch protocol := strings.TrimSpace(p.GetString("security.protocol", "PLAINTEXT")); protocol {
	case "PLAINTEXT":
		return nil
	case "SSL":
	case "SASL_PLAINTEXT", "SASL_SSL":
		return Usage("--command-config %s: security.protocol=%s: SASL is not served yet; use SSL, with a client certificate where the cluster tells clients apart", a.CommandConfig, protocol)
	default:
		return Usage("--command-config %s: security.protocol=%s: must be PLAINTEXT or SSL", a.CommandConfig, protocol)
	}
	s, err := tlsconf.ForClient(func(key string) (string, string, bool) {
		v, ok := p.Get(key)
		return v, key, ok
	})
	if err == nil {
		var m *tlsconf.Material
		if m, err = tlsconf.Client(s, os.ReadFile, time.Now()); err == nil {
			a.tls = m.Config
			for _, w := range m.Warnings {
				a.Note("note: %s", w)
			}
		}
	}
	if err != nil {
		return Usage("--command-config %s: %v", a.CommandConfig, err)
	}
	return nil
}

// checkClientKey returns an error for an unknown setting, and for one that we do not
// support although the user may rely on it.
func checkClientKey(k string) error {
	switch {
	case slices.Contains(clientKeys, k), slices.Contains(otherKeys, k):
		return nil
	case strings.HasPrefix(k, "sasl."):
		return errors.New(k + ": SASL is not served yet; use security.protocol=SSL, with a client certificate where the cluster tells clients apart")
	case slices.Contains(javaKeys, k):
		return errors.New(k + ": names Java code, which has no meaning here: take the line away")
	}
	return errors.New(k + ": there is no such setting; did you mean " + tlsconf.Nearest(k, slices.Concat(clientKeys, otherKeys)) + "?")
}

// TLS returns the TLS settings, nil for plaintext.
func (a *App) TLS() *tls.Config { return a.tls }

// Dial returns the options that every client of the cluster needs.
func (a *App) Dial() []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(a.Bootstrap...), kgo.ClientID("tidemark-cli"), kgo.Dialer(a.dialer().Dial)}
}

// dialer returns the dialer that all clients share, with what it knows about silent brokers.
func (a *App) dialer() *dial.Dialer {
	a.dialOnce.Do(func() { a.dial = dial.New(a.tls, a.Timeout) })
	return a.dial
}

// useTLS is the hint for a listener that speaks TLS.
const useTLS = "name a file with security.protocol=SSL by --command-config"

// tlsReason explains why a TLS connection failed, and how to fix it. The reason is "" if
// TLS was not the problem.
func (a *App) tlsReason(err error) (reason, fix string) {
	var junk tls.RecordHeaderError
	var cert *tls.CertificateVerificationError
	var host x509.HostnameError
	var alert tls.AlertError
	switch {
	case errors.As(err, &junk):
		return "what listens there does not speak TLS", "if it is a plaintext listener, set security.protocol=PLAINTEXT in --command-config; else name a port that speaks TLS with --bootstrap-server HOST:PORT"
	case errors.As(err, &host):
		return "the certificate of the broker is for another host: " + host.Error(), "name the broker as its certificate does with --bootstrap-server HOST:PORT, or give it a certificate for this name"
	case errors.As(err, &cert):
		return "the certificate of the broker is not trusted: " + cert.Err.Error(), "name the authority that signed it with ssl.truststore.location in --command-config"
	case errors.As(err, &alert) || strings.Contains(err.Error(), "remote error: tls: "):
		_, words, _ := strings.Cut(err.Error(), "remote error: tls: ")
		fix = "compare ssl.enabled.protocols and ssl.cipher.suites in --command-config with those of the broker"
		if strings.Contains(words, "certificate") {
			fix = "show a certificate that the broker trusts with ssl.keystore.location in --command-config"
		}
		return "the broker refused the TLS handshake: " + words, fix
	case a.tls == nil && strings.Contains(err.Error(), "tls"):
		return "what listens there speaks TLS", useTLS
	}
	return "", ""
}
