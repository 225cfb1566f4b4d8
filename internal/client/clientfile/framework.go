package clientfile

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// This file translates the configuration of a Spring Boot, Spring Cloud Stream, Quarkus or Micronaut application into
// Kafka's setting names.

// maxDocuments bounds the documents of an application's file. Each profile is evaluated on its own.
const maxDocuments = 100

var (
	// frameworkYAML recognizes YAML that has no file extension, such as that of a pipe.
	frameworkYAML = pattern.Lazy(`(?m)^(spring|kafka)(\.[\w.-]+)?:[ \t\r]*(#.*)?$`)
	listIndex     = pattern.Lazy(`^(.*)\[0\]$`)
	unbracket     = strings.NewReplacer(".[", ".", "[", ".", "]", "")
)

// load sets f.s to the settings of a text by Kafka's names, and returns their keys.
func (f *File) load(text []byte) (keys []string, err error) {
	documents, err := f.applicationDocuments(text)
	if err != nil {
		return nil, err
	}
	if documents == nil {
		if f.s, keys, err = parseProperties(text); err != nil {
			return nil, err
		}
		f.NoBrokers = whyNoBrokers(f.s)
		return keys, nil
	}
	base, profiles := splitProfiles(documents)
	if err := f.translate(base); err != nil {
		return nil, err
	}
	f.noteUnreadSecurity(base, profiles)
	if f.s.get(bootstrapKeys...) == "" {
		f.chooseBrokers(base, profiles)
	}
	return slices.Sorted(maps.Keys(f.s)), nil
}

// applicationDocuments returns nil for a plain client file.
func (f *File) applicationDocuments(text []byte) ([]settings, error) {
	documents, err := propertyDocuments(text)
	if isNested := frameworkYAML().Match(text); isNested || hasYAMLName(f.path) {
		// A flat client file may have a YAML name, and a properties file may have a line that looks like YAML.
		inYAML, yamlErr := yamlDocuments(text)
		if slices.ContainsFunc(inYAML, isApplication) || yamlErr != nil && isNested {
			documents, err = inYAML, yamlErr
		}
	}
	switch {
	case err != nil || !slices.ContainsFunc(documents, isApplication):
		return nil, err
	case len(documents) > maxDocuments:
		return nil, fmt.Errorf("it has more than %d documents", maxDocuments)
	}
	return documents, nil
}

func hasYAMLName(path string) bool {
	extension := strings.ToLower(filepath.Ext(path))
	return extension == ".yml" || extension == ".yaml"
}

func isApplication(document settings) bool {
	names := knownByLetters()
	for key := range document {
		if _, name, ok := splitFrameworkKey(key); strings.HasPrefix(key, "spring.") || ok && names[letters(name)] != "" {
			return true
		}
	}
	return false
}

// splitFrameworkKey returns the role of the client that a key is for, which is "" for all, and the rest of the key.
func splitFrameworkKey(key string) (role, name string, ok bool) {
	m := frameworkKey().FindStringSubmatch(binderRole().ReplaceAllString(unbracket.Replace(key), binderPrefix+"binder.$1$2."))
	switch {
	case m == nil:
		return "", key, false
	case letters(m[2]) == letters(loginModuleKey):
		return m[1], loginModuleKey, true
	}
	return m[1], m[2], true
}

// letters drops case and separators, as Spring's relaxed binding does.
func letters(name string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(name))
}

// knownByLetters finds ssl.truststore.location for Spring's ssl.trust-store-location.
func knownByLetters() map[string]string {
	names := map[string]string{"brokers": bootstrapKeys[0]}
	for _, name := range known() {
		names[letters(name)] = name
	}
	return names
}

// splitProfiles merges the documents that always apply, and returns those that a profile or a platform activates.
func splitProfiles(documents []settings) (base settings, profiles []settings) {
	base = settings{}
	for _, document := range documents {
		joinLists(document)
		isConditional := slices.ContainsFunc(slices.Collect(maps.Keys(document)), func(key string) bool {
			return key == "spring.profiles" || strings.HasPrefix(key, "spring.config.activate.")
		})
		if isConditional {
			profiles = append(profiles, document)
		} else {
			maps.Copy(base, document)
		}
	}
	return base, profiles
}

// joinLists replaces key[0], key[1] and so on with one comma-separated value.
func joinLists(document settings) {
	for _, first := range slices.Sorted(maps.Keys(document)) {
		m := listIndex().FindStringSubmatch(first)
		if m == nil {
			continue
		}
		var items []string
		for key := first; document[key] != ""; key = fmt.Sprintf("%s[%d]", m[1], len(items)) {
			items = append(items, document[key])
			delete(document, key)
		}
		document[m[1]] = strings.Join(items, ",")
	}
}

// translate sets f.s to all settings of an application but its brokers. Those under Kafka's own names win.
func (f *File) translate(document settings) error {
	byRole, plain := sortByRole(document)
	f.s = f.mergeRoles(byRole)
	for _, key := range slices.Sorted(maps.Keys(f.s)) {
		value, err := resolvePlaceholders(f.s[key], document, f.s["config.providers"])
		switch {
		case err == nil:
			f.s[key] = f.inKafkasForm(key, value)
		case isSecurity(key) && f.s.get("security.protocol") != "":
			return fmt.Errorf("%s has a placeholder without a value; set its environment variable", key)
		default:
			f.note("%s is ignored, because its placeholder has no value", shownKey(key))
			delete(f.s, key)
		}
	}
	if f.s.get(loginModuleKey, "jaas.options.username") != "" {
		if f.s[jaasKey]+plain[jaasKey] != "" {
			f.note("the jaas settings are ignored, because %s takes precedence", jaasKey)
		} else if !f.s.is("jaas.enabled", "true") {
			f.note("the jaas settings are ignored, because spring.kafka.jaas.enabled is not true")
		}
	}
	addSpringJAAS(f.s)
	if f.s["ssl.bundle"] != "" {
		f.note("ssl.bundle is ignored; name the stores in spring.kafka.ssl.trust-store-location and key-store-location")
	}
	maps.DeleteFunc(f.s, func(key, _ string) bool { return strings.HasPrefix(key, "jaas.") || key == "ssl.bundle" })
	maps.Copy(f.s, plain)
	return nil
}

// sortByRole returns the Kafka settings that a framework gives each kind of client, and those under Kafka's own names.
// The application's other settings are left out, unless the file doubles as a client file and they may be typos.
func sortByRole(document settings) (byRole map[string]settings, plain settings) {
	byRole, plain = map[string]settings{}, settings{}
	names, byLetters, isClientFile := known(), knownByLetters(), false
	for _, key := range keysByPrecedence(document) {
		role, name, ok := splitFrameworkKey(key)
		if !ok {
			isClientFile = isClientFile || slices.Contains(bootstrapKeys, key) || isSecurity(key) && isSetting(key, names)
			if !strings.HasPrefix(key, "spring.") {
				plain[key] = document[key]
			}
			continue
		}
		name = cmp.Or(byLetters[letters(name)], name)
		isTypo := strings.Contains(key, ".properties") && misspelt(name, names) != ""
		isUsed := isRead(name, names) || isTypo
		if !isUsed || slices.Contains(bootstrapKeys, name) || role != "" && name == "client.id" {
			continue
		}
		if byRole[role] == nil {
			byRole[role] = settings{}
		}
		byRole[role].setFrom(key, name, document[key])
	}
	if !isClientFile {
		maps.DeleteFunc(plain, func(key, _ string) bool { return !isSetting(key, names) })
	}
	return byRole, plain
}

// isRead reports whether translate reads a setting.
func isRead(name string, names []string) bool {
	return isSetting(name, names) || strings.HasPrefix(name, "jaas.") || name == "ssl.bundle"
}

// kafkaSecurityKey matches a key under which some framework keeps a security setting for Kafka.
var kafkaSecurityKey = pattern.Lazy(`(?i)(kafka|^mp\.messaging)\b.*\b(security[.-]?protocol$|sasl\.|jaas\.|ssl\.)`)

// noteUnreadSecurity reports security settings in places that are not read, such as a profile or a single binding.
// The commands may then connect differently from the application.
func (f *File) noteUnreadSecurity(base settings, profiles []settings) {
	names, byLetters := known(), knownByLetters()
	var unread []string
	for i, document := range append([]settings{base}, profiles...) {
		for _, key := range slices.Sorted(maps.Keys(document)) {
			_, name, ok := splitFrameworkKey(key)
			if kafkaSecurityKey().MatchString(key) && (i > 0 || !ok || !isRead(cmp.Or(byLetters[letters(name)], name), names)) {
				unread = append(unread, key)
			}
		}
	}
	if len(unread) > 0 {
		f.note("the commands do not read some security settings (%d), such as %s; those of a profile, a binding or a named binder are ignored",
			len(unread), shownKey(unread[0]))
	}
}

func isSecurity(key string) bool {
	return slices.ContainsFunc([]string{"security.", "sasl.", "ssl.", "jaas."}, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// mergeRoles lays the settings of each client over the common ones. The security settings of two clients are never
// mixed: the commands connect as the admin client, or else with the common login, or else as the first client that has
// security settings of its own.
func (f *File) mergeRoles(byRole map[string]settings) settings {
	merged := settings{}
	maps.Copy(merged, byRole[""])
	hasCommonLogin := merged.get(jaasKey, "jaas.enabled", "ssl.keystore.location", "ssl.keystore.key") != ""
	connectsAs := ""
	for _, role := range []string{"admin", "producer", "consumer", "streams"} {
		isSecured := slices.ContainsFunc(slices.Collect(maps.Keys(byRole[role])), isSecurity)
		if isSecured && connectsAs == "" && (role == "admin" || !hasCommonLogin) {
			connectsAs = role
			f.note("using the security settings of the application's %s client", role)
		}
		for key, value := range byRole[role] {
			if role == connectsAs || !isSecurity(key) {
				merged[key] = value
			}
		}
	}
	return merged
}

// inKafkasForm converts the values that Spring writes differently.
func (f *File) inKafkasForm(key, value string) string {
	if key == "isolation.level" {
		return strings.ReplaceAll(value, "-", "_")
	}
	if !strings.HasSuffix(key, ".location") {
		return value
	}
	if resource, ok := strings.CutPrefix(value, "classpath:"); ok { // the file is at the root of the class path too
		return filepath.Join(filepath.Dir(f.path), resource)
	}
	return strings.TrimPrefix(strings.TrimPrefix(value, "file://"), "file:")
}
