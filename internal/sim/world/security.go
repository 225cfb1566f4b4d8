package world

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
)

// These users log in with PLAIN, which costs less than SCRAM. The workloads have their rights from ACLs.
const (
	superUser    = "admin"
	nodeUser     = "node"
	workloadUser = "app"
	visitorUser  = "visitor"
	leaverUser   = "leaver"

	plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required"
)

func passwordOf(user string) string { return "password-of-" + user }

// security is what a secured cluster needs on all listeners: logins, ACLs, and in some runs TLS.
type security struct {
	settings []string
	// clientFile lets the commands in as superUser.
	clientFile string
	tls        *tls.Config // nil without TLS
}

func (w *world) secure() {
	protocol := choose(w, "security-protocol", "SASL_PLAINTEXT", "SASL_SSL")
	s := &security{settings: []string{
		fmt.Sprintf("listener.security.protocol.map=CLIENT:%s,CONTROLLER:%[1]s", protocol),
		"inter.broker.listener.name=CLIENT",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.client.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256",
		"listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		"listener.name.client.scram-sha-256.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"delegation.token.secret.key=simulated",
		fmt.Sprintf("super.users=User:%s;User:%s", superUser, nodeUser),
	}}
	entry := plainEntry(nodeUser)
	for _, user := range []string{superUser, nodeUser, workloadUser, visitorUser, leaverUser} {
		entry += fmt.Sprintf(" user_%s=%q", user, passwordOf(user))
	}
	for _, listener := range []string{"client", "controller"} {
		s.settings = append(s.settings, fmt.Sprintf("listener.name.%s.plain.sasl.jaas.config=%s;", listener, entry))
	}
	login := []string{"security.protocol=" + protocol, "sasl.mechanism=PLAIN", "sasl.jaas.config=" + plainEntry(superUser) + ";"}
	if protocol == "SASL_SSL" {
		key, certificate := w.issueCertificate()
		s.tls = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		s.tls.RootCAs.AppendCertsFromPEM([]byte(certificate))
		trust := []string{"ssl.truststore.type=PEM", "ssl.truststore.location=" + w.writeRealFile("ca.pem", certificate)}
		login = append(login, trust...)
		s.settings = append(s.settings, trust...)
		s.settings = append(s.settings, "ssl.keystore.type=PEM", "ssl.keystore.location="+w.writeRealFile("node.pem", key+certificate))
	}
	s.clientFile = w.writeRealFile("admin.client", strings.Join(login, "\n"))
	w.security = s
}

func plainEntry(user string) string {
	return fmt.Sprintf("%s username=%q password=%q", plainModule, user, passwordOf(user))
}

// issueCertificate returns a key and a certificate for all nodes as PEM. The certificate is its own authority.
func (w *world) issueCertificate() (key, certificate string) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	w.must(err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "simulated"}, NotBefore: time.Now().AddDate(0, 0, -1), NotAfter: time.Now().AddDate(1, 0, 0),
		KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
	}
	for _, n := range w.machines {
		template.IPAddresses = append(template.IPAddresses, n.host.IP.AsSlice())
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	w.must(err)
	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	w.must(err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encoded})),
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}))
}

func (s *security) options(login sasl.Mechanism) []kgo.Opt {
	if s.tls == nil {
		return []kgo.Opt{kgo.SASL(login)}
	}
	return []kgo.Opt{kgo.SASL(login), kgo.DialTLSConfig(s.tls)}
}

func workloadLogin() sasl.Mechanism { return plainLogin(workloadUser) }

func plainLogin(user string) sasl.Mechanism {
	return plain.Auth{User: user, Pass: passwordOf(user)}.AsMechanism()
}

// admitWorkloads returns when all nodes allow the workloads everything.
func (w *world) admitWorkloads() {
	w.insist("acl", "allow", workloadUser, "--admin", "--yes")
	time.Sleep(100 * time.Millisecond) // in which the controller publishes what it has confirmed
	granted := w.metadata.ACLs.Len()
	w.awaitEverywhere(func(im *image.Image) bool { return im.ACLs.Len() >= max(1, granted) })
}
