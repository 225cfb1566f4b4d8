package clientfile

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/tidemark-io/tidemark/internal/security/tlsconf"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// maxStoreBytes bounds a file of keys or certificates.
const maxStoreBytes = 16 << 20

// unserved are settings of TLS that a user may rely on, and that have no effect here.
var unserved = []string{"ssl.crl.location", "ssl.curves.list", "ssl.engine.factory.class", "ssl.engine.location", "ssl.sigalgs.list"}

// tlsOf reads the ssl.* settings of s. prefix stands before them in the file.
func (f *File) tlsOf(s settings, prefix string) (*tls.Config, error) {
	written := func(key string) string { return strings.Replace(prefix+key, "https.ssl.", "https.", 1) }
	s, origin, err := inKafkasNames(s, written)
	if err != nil {
		return nil, err
	}
	checked, err := tlsconf.ForClient(func(key string) (string, string, bool) {
		value, ok := s[key]
		if from, renamed := origin[key]; renamed {
			key = from
		}
		return value, written(key), ok
	})
	if err != nil {
		return nil, err
	}
	m, err := tlsconf.Client(checked, readStore, time.Now())
	if err != nil {
		return nil, err
	}
	f.Notes = append(f.Notes, m.Warnings...)
	for _, key := range unserved {
		if s[key] != "" {
			f.note("%s is not served, and is passed over", written(key))
		}
	}
	if key := "enable.ssl.certificate.verification"; s.is(key, "false") {
		f.note("%s=false: whoever answers at the address is trusted", written(key))
		m.Config.InsecureSkipVerify, m.Config.VerifyConnection = true, nil
	}
	return m.Config, nil
}

// pemSettings has librdkafka's names for PEM, and the setting of Kafka that takes the text.
var pemSettings = []struct{ stem, text, store string }{
	{"ssl.ca", "ssl.truststore.certificates", "ssl.truststore"},
	{"ssl.certificate", "ssl.keystore.certificate.chain", "ssl.keystore"},
	{"ssl.key", "ssl.keystore.key", "ssl.keystore"},
}

// inKafkasNames translates librdkafka's settings, and returns where each came from.
func inKafkasNames(given settings, written func(string) string) (s, origin settings, err error) {
	s, origin = settings{}, settings{}
	maps.Copy(s, given)
	if (s.get("ssl.key.location", "ssl.key.pem") == "") != (s.get("ssl.certificate.location", "ssl.certificate.pem") == "") {
		return nil, nil, fmt.Errorf("%s and %s go together: set both", written("ssl.key.location"), written("ssl.certificate.location"))
	}
	for _, p := range pemSettings {
		key, value := s.first(p.stem+".pem", p.stem+".location")
		if value == "" || value == "probe" { // which asks for the authorities of the system
			continue
		}
		if key == p.stem+".location" {
			text, err := readStore(value)
			if err != nil {
				return nil, nil, fmt.Errorf("%s=%s: cannot be read: %w", written(key), value, err)
			}
			value = string(text)
		}
		s[p.text], s[p.store+".type"], origin[p.text] = value, "PEM", key
		// A file for both kinds of clients names the same things twice.
		delete(s, p.store+".location")
		delete(s, p.store+".password")
	}
	if key := "ssl.endpoint.identification.algorithm"; s.is(key, "none") {
		s[key] = ""
	}
	return s, origin, nil
}

// certificateName matches the files that count in a directory of authorities.
var certificateName = pattern.Lazy(`\.(pem|crt|\d)$`)

// readStore reads a file, or the certificates of a directory.
func readStore(path string) ([]byte, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		return readBounded(path, maxStoreBytes)
	}
	var all []byte
	for _, e := range entries {
		if certificateName().MatchString(e.Name()) {
			text, _ := readBounded(filepath.Join(path, e.Name()), maxStoreBytes-len(all)) // OpenSSL skips broken links too
			all = append(append(all, text...), '\n')
		}
	}
	return all, nil
}

func readBounded(path string, limit int) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, pathCause(err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, int64(limit)+1))
	if len(data) > limit {
		return nil, fmt.Errorf("it is larger than the limit of %d MiB", maxStoreBytes>>20)
	}
	return data, pathCause(err)
}
