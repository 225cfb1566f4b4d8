package clientfile

import (
	"cmp"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"
)

// Account is a login by SCRAM, for which a new client file is written.
type Account struct {
	Bootstrap      []string
	Mechanism      string
	User, Password string
	// Token marks the id and the secret of a delegation token.
	Token bool
	// Librdkafka asks for the names of librdkafka in place of Java's.
	Librdkafka bool
}

// For returns a client file with which another account reaches the cluster of f, and notes about
// what it lacks. Of f it has only whom to trust, and never a login, a key or their passwords.
func (f *File) For(a Account) (text string, notes []string) {
	protocol := "SASL_PLAINTEXT"
	if f.TLS != nil {
		protocol = "SASL_SSL"
	}
	w := &writer{librdkafka: a.Librdkafka}
	w.set("bootstrap.servers", strings.Join(a.Bootstrap, ","))
	w.set("security.protocol", protocol)
	w.set("sasl.mechanism", a.Mechanism)
	if a.Librdkafka {
		w.set("sasl.username", a.User)
		w.set("sasl.password", a.Password)
	} else {
		token := ""
		if a.Token {
			token = ` tokenauth="true"`
		}
		w.set(jaasKey, fmt.Sprintf(`org.apache.kafka.common.security.scram.ScramLoginModule required username="%s" password="%s"%s;`,
			quoteJAAS(a.User), quoteJAAS(a.Password), token))
	}
	if f.TLS != nil {
		w.trust(f.s)
	}
	return w.text.String(), w.notes
}

// quoteJAAS escapes the value of an option, including ${...}, which a config provider would replace.
func quoteJAAS(text string) string {
	return strings.NewReplacer(`\`, `\\`, `"`, `\"`, "${", `$\173`).Replace(text)
}

// writer collects the lines of a client file.
type writer struct {
	librdkafka bool
	text       strings.Builder
	notes      []string
}

func (w *writer) set(key, value string) {
	w.text.WriteString(key + "=")
	if w.librdkafka { // its files have no escapes
		w.text.WriteString(value + "\n")
		return
	}
	for _, r := range value {
		switch {
		case r == '\\':
			w.text.WriteString(`\\`)
		case r == '\n':
			w.text.WriteString("\\n\\\n  ")
		case r < ' ' || r > '~': // Java reads properties as ISO 8859-1
			for _, unit := range utf16.AppendRune(nil, r) {
				fmt.Fprintf(&w.text, `\u%04x`, unit)
			}
		default:
			w.text.WriteRune(r)
		}
	}
	w.text.WriteString("\n")
}

// trust writes whom to trust. Certificates in PEM go into the file itself, so it works on another machine.
func (w *writer) trust(s settings) {
	const identification = "ssl.endpoint.identification.algorithm"
	if value, given := s[identification]; given && (value == "" || s.is(identification, "none")) {
		w.set(identification, map[bool]string{true: "none"}[w.librdkafka])
	}
	inline, path := s.get("ssl.ca.pem", "ssl.truststore.certificates"), s.get("ssl.ca.location", "ssl.truststore.location")
	if inline == "" && (path == "" || path == "probe") {
		return // the authorities of the system
	}
	stored := []byte(inline)
	if inline == "" {
		stored, _ = readStore(path) // Read has read it before
		path, _ = filepath.Abs(path)
	}
	certificates := certificatesIn(stored)
	switch {
	case w.librdkafka && certificates != "" && inline == "":
		w.set("ssl.ca.location", path)
	case w.librdkafka:
		w.notes = append(w.notes, "add ssl.ca.location, with a PEM file of the authority that signed the certificates of the brokers")
	case certificates != "":
		w.set("ssl.truststore.type", "PEM")
		w.set("ssl.truststore.certificates", certificates)
	default:
		w.set("ssl.truststore.type", cmp.Or(s["ssl.truststore.type"], "JKS"))
		w.set("ssl.truststore.location", path)
		switch password := s["ssl.truststore.password"]; {
		case password == "":
		case slices.Contains([]string{s["ssl.keystore.password"], s["ssl.key.password"]}, password):
			w.notes = append(w.notes, "ssl.truststore.password is left out, because it also opens your key")
		default:
			w.set("ssl.truststore.password", password)
		}
	}
}

// certificatesIn returns the certificates of a PEM text without its keys. Like Kafka, it takes a
// text whose line ends have become spaces.
func certificatesIn(text []byte) string {
	const begin, end = "-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----"
	var all []byte
	for _, part := range strings.Split(string(text), begin)[1:] {
		body, _, _ := strings.Cut(part, end)
		if block, _ := pem.Decode([]byte(begin + "\n" + strings.Join(strings.Fields(body), "") + "\n" + end)); block != nil {
			all = append(all, pem.EncodeToMemory(block)...)
		}
	}
	return strings.TrimSpace(string(all))
}
