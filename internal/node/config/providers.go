package config

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Config providers (KIP-297, KIP-421, KIP-887) replace ${PROVIDER:KEY} and ${PROVIDER:PATH:KEY} in
// values. Kafka keeps a placeholder that it cannot replace, and it then becomes the name of a rack
// or a password. We refuse it.

const providerPrefix = "config.providers."

// placeholder has the provider, the path and the key as its groups (ConfigTransformer).
var placeholder = regexp.MustCompile(`\$\{([^}:]*):(?:([^}:]*):)?([^}]*)\}`)

// providers are the Java classes whose work we do.
var providers = map[string]func(p provider, path, key string) (string, error){
	"org.apache.kafka.common.config.provider.EnvVarConfigProvider":    provider.fromEnv,
	"org.apache.kafka.common.config.provider.FileConfigProvider":      provider.fromProperties,
	"org.apache.kafka.common.config.provider.DirectoryConfigProvider": provider.fromDirectory,
	"io.strimzi.kafka.EnvVarConfigProvider":                           provider.fromEnv,
}

// provider is one element of config.providers.
type provider struct {
	l    *loader
	name string
}

func (p provider) setting(name string) string {
	return trim(p.l.values[providerPrefix+p.name+"."+name].value)
}

// expand replaces the placeholders in all settings that the server knows. What a provider returns is
// not searched for further ones.
func (l *loader) expand() error {
	named := Effective(ScopeBroker, l.static()).List("config.providers")
	var refused Errors
	for _, key := range l.keys() {
		k, known := Lookup(ScopeBroker, key)
		if !known {
			continue
		}
		g := l.values[key]
		g.value = placeholder.ReplaceAllStringFunc(g.value, func(whole string) string {
			m := placeholder.FindStringSubmatch(whole)
			if !slices.Contains(named, m[1]) {
				if k.InForce && ofLogins(key) {
					l.keepUnreplaced(key, "has a placeholder, and config.providers does not name its provider; the placeholder itself would be the value")
				} else if k.InForce && !strings.HasPrefix(m[3], "-") { // warnOfLiterals takes the shell's ${NAME:-DEFAULT}
					l.warn("%s has a placeholder that is not replaced, because config.providers does not name its provider", key)
				}
				return whole
			}
			value, err := provider{l, m[1]}.get(m[2], m[3])
			if err != nil {
				if k.InForce && ofLogins(key) {
					l.keepUnreplaced(key, fmt.Sprintf("%s cannot be replaced: %v", whole, err))
				} else if k.InForce {
					refused = append(refused, &Error{Key: key, Reason: fmt.Sprintf("%s cannot be replaced: %v", whole, err), Origin: g.origin})
				}
				return whole
			}
			return value
		})
		l.values[key] = g
	}
	return refused.orNil()
}

// ofLogins reports whether a setting matters only to a node with SASL.
func ofLogins(key string) bool {
	return strings.Contains(key, "sasl.") || key == "delegation.token.secret.key"
}

func (l *loader) keepUnreplaced(key, reason string) {
	l.unreplaced = append(l.unreplaced, &Error{Key: key, Reason: reason, Origin: l.values[key].origin})
}

func (p provider) get(path, key string) (string, error) {
	class := p.setting("class")
	if class == "" {
		return "", fmt.Errorf("%s%s.class is not set", providerPrefix, p.name)
	}
	read, ok := providers[class]
	if !ok {
		return "", fmt.Errorf("%s is Java code; Tidemark has Kafka's EnvVarConfigProvider, FileConfigProvider and DirectoryConfigProvider", class)
	}
	return read(p, path, key)
}

func (p provider) fromEnv(path, name string) (string, error) {
	if path != "" {
		return "", fmt.Errorf("the environment has no paths; write ${%s:NAME}", p.name)
	}
	if pattern := p.setting("param.allowlist.pattern"); pattern != "" {
		allowed, err := regexp.MatchString("^(?:"+pattern+")$", name)
		if err != nil {
			return "", fmt.Errorf("allowlist.pattern: %w", err)
		}
		if !allowed {
			return "", errors.New("allowlist.pattern does not allow this variable")
		}
	}
	value, ok := p.l.env[name]
	if !ok {
		return "", errors.New("the variable is not set")
	}
	return value, nil
}

func (p provider) fromProperties(file, key string) (string, error) {
	if err := p.checkPath(file); err != nil {
		return "", err
	}
	raw, err := p.l.read(file)
	if err != nil {
		return "", err
	}
	entries, err := parseProperties(file, raw)
	if err != nil {
		return "", fmt.Errorf("%s is not a properties file", file) // the parser's words may quote a secret
	}
	for _, e := range slices.Backward(entries) {
		if e.key == key {
			return e.value, nil
		}
	}
	return "", errors.New("the file has no such key")
}

func (p provider) fromDirectory(dir, name string) (string, error) {
	if err := p.checkPath(dir); err != nil {
		return "", err
	}
	if strings.Contains(name, "/") {
		return "", errors.New("the key must name a file in the directory itself")
	}
	return p.l.readText(path.Join(dir, name))
}

// checkPath applies allowed.paths. Like Kafka, it compares the paths as text and follows no links.
func (p provider) checkPath(file string) error {
	if file == "" {
		return fmt.Errorf("it has no path; write ${%s:PATH:KEY}", p.name)
	}
	allowed := SplitList(p.setting("param.allowed.paths"))
	if len(allowed) > 0 && !slices.ContainsFunc(allowed, func(dir string) bool { return within(file, dir) }) {
		return errors.New("allowed.paths does not allow this path")
	}
	return nil
}

// within reports whether file is dir or lies below it.
func within(file, dir string) bool {
	return strings.HasPrefix(path.Clean(file)+"/", strings.TrimSuffix(path.Clean(dir), "/")+"/")
}

// usesProvider reports whether value has a placeholder of one of the named providers.
func usesProvider(value string, named []string) bool {
	return slices.ContainsFunc(placeholder.FindAllStringSubmatch(value, -1), func(m []string) bool { return slices.Contains(named, m[1]) })
}
