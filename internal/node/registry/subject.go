package registry

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// A context is a name space with its own ids, config and mode. Its name begins with a dot. A subject of context .C
// is written ":.C:SUBJECT", and one of the default context has no prefix. A scope is what a config or a mode applies
// to: a subject, or a whole context, which is written as a subject without a name (":.C:", or "").

const (
	// DefaultContext has the subjects without a prefix.
	DefaultContext = "."
	// AllContexts stands for every context at the beginning of a prefix of subjects.
	AllContexts = ":*:"
	// globalScope has the config and the mode of the contexts that have none of their own.
	globalScope = ":.__GLOBAL:"

	maxSubjectBytes = 1000
	maxContextBytes = 255
)

// Split returns the context of a subject, and its name in that context.
func Split(subject string) (context, name string) {
	if !strings.HasPrefix(subject, ":.") {
		return DefaultContext, subject
	}
	context, name, _ = strings.Cut(subject[1:], ":")
	return context, name
}

// Qualify returns the full name of a subject that is named from within a context. A subject that names a context of
// its own stays in that.
func Qualify(context, subject string) string {
	if strings.HasPrefix(subject, ":.") {
		context, subject = Split(subject)
	}
	if context == DefaultContext && !strings.HasPrefix(subject, ":.") {
		return subject
	}
	return ":" + context + ":" + subject
}

// ContextOf returns the context of a subject or a scope.
func ContextOf(subject string) string {
	context, _ := Split(subject)
	return context
}

// IsContext reports whether a scope is a whole context.
func IsContext(scope string) bool {
	_, name := Split(scope)
	return name == ""
}

// TopicOf returns the topic whose ACLs a subject has: T for T-key and T-value, and otherwise the one with its name.
// The context does not count.
func TopicOf(subject string) string {
	_, name := Split(subject)
	for _, suffix := range []string{"-key", "-value"} {
		if topic, ok := strings.CutSuffix(name, suffix); ok && topic != "" {
			return topic
		}
	}
	return name
}

// HasPrefix reports whether a subject is in the context of prefix, and its name begins with the rest of prefix.
func HasPrefix(subject, prefix string) bool {
	context, name := Split(subject)
	if rest, all := strings.CutPrefix(prefix, AllContexts); all {
		return strings.HasPrefix(name, rest)
	}
	wanted, rest := Split(prefix)
	return context == wanted && strings.HasPrefix(name, rest)
}

// checkScope refuses a name under which nothing may be stored.
func checkScope(scope string) error {
	context, name := Split(scope)
	odd := func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("._-", r)
	}
	switch {
	case len(context) > maxContextBytes || strings.ContainsFunc(context, odd):
		return Refuse(InvalidSubject, "a context has at most %d ASCII letters, digits, dots, dashes and underscores",
			maxContextBytes)
	case len(name) > maxSubjectBytes:
		return Refuse(InvalidSubject, "the subject has %d bytes, and may have %d", len(name), maxSubjectBytes)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl):
		return Refuse(InvalidSubject, "the subject %q has a control character, or is not UTF-8", name)
	case strings.HasPrefix(name, ":.") || strings.HasPrefix(name, AllContexts):
		return Refuse(InvalidSubject, "the subject %q would be taken for a context", name)
	}
	return nil
}

// checkSubject refuses a name under which no schema may be registered.
func checkSubject(subject string) error {
	context, name := Split(subject)
	if name == "" || name == "__GLOBAL" || name == "__EMPTY" || context == ContextOf(globalScope) {
		return Refuse(InvalidSubject, "%q is not the name of a subject", subject)
	}
	return checkScope(subject)
}
