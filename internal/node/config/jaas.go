package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

// The login modules whose work we do.
const (
	plainModule    = securityPackage + ".plain.PlainLoginModule"
	scramModule    = securityPackage + ".scram.ScramLoginModule"
	oauthModule    = securityPackage + ".oauthbearer.OAuthBearerLoginModule"
	kerberosModule = "com.sun.security.auth.module.Krb5LoginModule"
)

var moduleOf = map[string]string{
	principal.Plain: plainModule, principal.Scram256: scramModule, principal.Scram512: scramModule,
	principal.OAuthBearer: oauthModule, principal.GSSAPI: kerberosModule,
}

// jaasFile is the node's JAAS file, if it has one.
type jaasFile struct {
	sections map[string][]jaas.Module
	named    Error // by which setting or variable, for errors
}

func (f jaasFile) refuse(format string, args ...any) *Error {
	e := f.named
	e.Reason = fmt.Sprintf(format, args...)
	return &e
}

// namesOnlyJAASFile reports whether the options for a JVM have nothing but the JAAS file, which readJAASFile reads.
func namesOnlyJAASFile(options string) bool {
	return len(strings.Fields(options)) == 1 && strings.Contains(options, "-D"+jaas.FileProperty+"=")
}

func (l *loader) readJAASFile(r Resolved) (jaasFile, error) {
	f := jaasFile{named: Error{Key: "sasl.jaas.file", Value: r.String("sasl.jaas.file"), Origin: l.values["sasl.jaas.file"].origin}}
	if f.named.Value == "" {
		path, variable := jaas.FileOf(l.getenv)
		f.named = Error{Key: "-D" + jaas.FileProperty, Value: path, Origin: "environment " + variable}
	}
	if f.named.Value == "" {
		return f, nil
	}
	text, err := l.readText(f.named.Value)
	if err == nil {
		f.sections, err = jaas.ParseFile(text)
	}
	if err != nil {
		return f, f.refuse("%v", err)
	}
	return f, nil
}

// loginModule returns the module of a mechanism on a listener, or the zero Module (JaasContext.loadServerContext).
func (l *loader) loginModule(listener, mechanism string, file jaasFile) (jaas.Module, error) {
	key := mechanismPrefix(listener, mechanism) + "sasl.jaas.config"
	v := l.viewOf(mechanismPrefix(listener, mechanism))
	if l.unset(key) {
		return file.module(listener, mechanism)
	}
	m, err := jaas.ParseEntry(v.r.String("sasl.jaas.config"))
	if err != nil {
		return m, l.refuse(key, "%v", err)
	}
	// Kafka takes the node's own password from either of these modules.
	passwords := []string{plainModule, scramModule}
	if want := moduleOf[mechanism]; m.Class != want && (!slices.Contains(passwords, want) || !slices.Contains(passwords, m.Class)) {
		return m, l.refuse(key, "Tidemark runs no Java code, so the login module must be %s", want)
	}
	return m, nil
}

func (f jaasFile) sectionOf(listener string) string {
	own := strings.ToLower(listener) + ".KafkaServer"
	if _, ok := f.sections[own]; ok {
		return own
	}
	return "KafkaServer"
}

// module returns the options of a mechanism. Where several modules have an option, the first wins.
func (f jaasFile) module(listener, mechanism string) (jaas.Module, error) {
	name := f.sectionOf(listener)
	found := jaas.Module{Options: map[string]string{}}
	for _, m := range slices.Backward(f.sections[name]) {
		if !slices.Contains(slices.Collect(maps.Values(moduleOf)), m.Class) {
			return found, f.refuse("section %s has the login module %s, and Tidemark runs no Java code", name, m.Class)
		}
		if m.HasSystemProperty() {
			return found, f.refuse("section %s has ${...} in a value, where Java would put a system property; "+
				"write the value itself, or use sasl.jaas.config with a config provider", name)
		}
		if m.Class == moduleOf[mechanism] {
			found.Class = m.Class
			maps.Copy(found.Options, m.Options)
		}
	}
	return found, nil
}
