package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// Kafka's scripts find a login and a trust store also in the options of their JVM, such as those in KAFKA_OPTS. What
// the client file says wins.

// clientSection is the section of a JAAS file that Kafka's clients read.
const clientSection = "KafkaClient"

// moduleInJAASFile returns the login module for a mechanism, which may be "". It returns the zero module if the
// environment names no JAAS file.
func (f *File) moduleInJAASFile(mechanism string) (module, error) {
	if f.getenv == nil {
		return module{}, nil
	}
	path, variable := jaas.FileOf(f.getenv)
	if path == "" {
		return module{}, nil
	}
	m, err := readClientSection(path, mechanism)
	if err != nil {
		return module{}, fmt.Errorf("it has no login, and the JAAS file %s of %s cannot be used: %w", path, variable, err)
	}
	return module{name: m.Name(), options: m.Options}, nil
}

func readClientSection(path, mechanism string) (jaas.Module, error) {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return jaas.Module{}, pathCause(err)
	}
	sections, err := jaas.ParseFile(string(text))
	if err != nil {
		return jaas.Module{}, err
	}
	modules := sections[clientSection]
	if len(modules) == 0 {
		return jaas.Module{}, errors.New("it has no login module in a section " + clientSection)
	}
	at := slices.IndexFunc(modules, func(m jaas.Module) bool {
		if m.Name() == "ScramLoginModule" {
			return strings.HasPrefix(mechanism, "SCRAM-")
		}
		return mechanism != "" && mechanismOf[m.Name()] == mechanism
	})
	m := modules[max(at, 0)] // Kafka takes a password from either module that has one
	if m.HasSystemProperty() {
		return jaas.Module{}, errors.New("it has ${...} in a value, where Java would put a system property; write the value itself")
	}
	return m, nil
}

// addJavasTrustStore adds the trust store of -Djavax.net.ssl.trustStore to settings that name none.
func (f *File) addJavasTrustStore() {
	s := f.s
	const property = "javax.net.ssl.trustStore"
	if f.getenv == nil || s.get("ssl.truststore.location", "ssl.truststore.certificates", "ssl.ca.location", "ssl.ca.pem") != "" {
		return
	}
	path, variable := jaas.SystemProperty(f.getenv, property)
	if path == "" {
		return
	}
	if _, err := readBounded(path, maxStoreBytes); err != nil { // Java goes on with its own authorities too
		f.note("the trust store %s of %s is passed over: %v", path, variable, err)
		return
	}
	kind, _ := jaas.SystemProperty(f.getenv, property+"Type")
	s["ssl.truststore.type"] = cmp.Or(kind, "JKS")
	s["ssl.truststore.location"] = path
	if password, _ := jaas.SystemProperty(f.getenv, property+"Password"); password != "" {
		s["ssl.truststore.password"] = password
	}
}
