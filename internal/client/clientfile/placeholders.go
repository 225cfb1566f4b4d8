package clientfile

import (
	"errors"
	"os"
	"slices"
	"strings"
)

// Placeholders may refer to each other, and so multiply a value or form a cycle.
const (
	maxPlaceholders = 100
	maxResolvedSize = maxFileBytes
)

var errNoValue = errors.New("a placeholder has no value")

// resolvePlaceholders replaces ${name} and ${name:default} as Spring does: from the environment, then from the document,
// then with the default. References to the config providers in the list providers stay.
func resolvePlaceholders(value string, document settings, providers string) (string, error) {
	r := resolver{document: document, providers: strings.FieldsFunc(providers, func(r rune) bool { return r == ',' || r == ' ' })}
	return r.resolve(value)
}

type resolver struct {
	document  settings
	providers []string
	count     int
}

func (r *resolver) resolve(value string) (string, error) {
	var out strings.Builder
	for {
		before, inner, after, found := cutPlaceholder(value)
		if out.WriteString(before); !found {
			return out.String(), nil
		}
		if r.count++; r.count > maxPlaceholders || out.Len() > maxResolvedSize {
			return "", errNoValue
		}
		replacement, err := r.lookUp(inner)
		if err != nil {
			return "", err
		}
		out.WriteString(replacement)
		value = after
	}
}

func (r *resolver) lookUp(placeholder string) (string, error) {
	name, otherwise, hasDefault := strings.Cut(placeholder, ":")
	if slices.Contains(r.providers, name) {
		return "${" + placeholder + "}", nil
	}
	for _, spelling := range []string{name, variableName(name, "_"), variableName(name, "")} {
		if value, ok := os.LookupEnv(spelling); ok {
			return value, nil
		}
	}
	if value, ok := r.document[name]; ok {
		return r.resolve(value)
	}
	if !hasDefault {
		return "", errNoValue
	}
	return r.resolve(otherwise)
}

// variableName returns the environment variable for a property. Spring accepts a dash as an underscore, or left out.
func variableName(property, dash string) string {
	return strings.ToUpper(strings.NewReplacer(".", "_", "-", dash).Replace(property))
}

// cutPlaceholder splits a value around its first placeholder, whose default may hold others.
func cutPlaceholder(value string) (before, inner, after string, found bool) {
	before, rest, _ := strings.Cut(value, "${")
	depth := 1
	for i := range len(rest) {
		switch rest[i] {
		case '{':
			depth++
		case '}':
			if depth--; depth == 0 {
				return before, rest[:i], rest[i+1:], true
			}
		}
	}
	return value, "", "", false
}
