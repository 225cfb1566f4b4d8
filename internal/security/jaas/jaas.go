package jaas

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Module is a login module with its options.
type Module struct {
	Class   string
	Options map[string]string
}

// Name returns the name of the class without its package.
func (m Module) Name() string { return m.Class[strings.LastIndexByte(m.Class, '.')+1:] }

// Format prints the class, whatever the verb, and leaves out the options.
func (m Module) Format(f fmt.State, _ rune) { fmt.Fprint(f, m.Class) }

// ParseEntry reads `CLASS required name="value" ...;` as Kafka's JaasConfig does. It also takes what people
// leave when they copy one: quotes around it all, the section of a JAAS file, values without quotes, and no
// semicolon.
func ParseEntry(text string) (Module, error) {
	m, err := parseEntry(text)
	return m, withInvisibleCause(err, text)
}

// withInvisibleCause adds a likely cause to an error that nobody could see in the text.
func withInvisibleCause(err error, text string) error {
	if err != nil && strings.ContainsAny(text, "\u00a0\u2007\u202f") {
		return fmt.Errorf("%w; it has a no-break space, as web pages write them: type a plain one", err)
	}
	return err
}

func parseEntry(text string) (Module, error) {
	if n := len(text); n > 1 && (text[0] == '"' || text[0] == '\'') && text[n-1] == text[0] {
		text = text[1 : n-1]
	}
	s := &scanner{rest: text}
	inSection := s.word() != "" && s.skip('{')
	if !inSection {
		s.rest = text
	}
	m, err := s.module()
	if err != nil {
		return Module{}, err
	}
	ended := s.skip(';')
	if inSection {
		if !s.skip('}') {
			return Module{}, errors.New("the section must end with } after its one login module")
		}
		s.skip(';')
	}
	switch {
	case s.atEnd():
		return m, nil
	case ended:
		return Module{}, errors.New("something follows the semicolon; an entry has one login module, and a comment needs a line of its own")
	}
	return Module{}, notAnOption(m)
}

func notAnOption(m Module) error {
	return fmt.Errorf(`what follows option %d is not name="value"; within a value, write a quote as \\"`, len(m.Options))
}

// ParseFile reads `NAME { CLASS required name="value" ...; ... }; ...` and returns the modules by section.
func ParseFile(text string) (map[string][]Module, error) {
	s, sections := &scanner{rest: text}, map[string][]Module{}
	for !s.atEnd() {
		if err := s.section(sections); err != nil {
			return nil, fmt.Errorf("line %d: %w", 1+strings.Count(text[:len(text)-len(s.rest)], "\n"), withInvisibleCause(err, text))
		}
	}
	return sections, nil
}

func (s *scanner) section(into map[string][]Module) error {
	name := s.word()
	if name == "" {
		name, _ = s.quoted()
	}
	if name == "" || !s.skip('{') {
		return errors.New("a section must begin with its name and {")
	}
	if _, twice := into[name]; twice {
		return errors.New("an earlier section has the same name")
	}
	into[name] = nil
	for !s.skip('}') {
		if s.atEnd() {
			return errors.New("the section does not end with }")
		}
		m, err := s.module()
		if err != nil {
			return err
		}
		if !s.skip(';') {
			return fmt.Errorf(`what follows option %d is neither name="value" nor a semicolon`, len(m.Options))
		}
		into[name] = append(into[name], m)
	}
	s.skip(';')
	return nil
}

// module reads a module up to its semicolon.
func (s *scanner) module() (Module, error) {
	m := Module{Class: s.word(), Options: map[string]string{}}
	if flag := strings.ToLower(s.word()); !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, flag) {
		return Module{}, errors.New("it must begin with the class of a login module and the word required")
	}
	for {
		before := s.rest
		name := s.word()
		if name == "" {
			name, _ = s.quoted() // "user_ann@example.com"="..."
		}
		if name == "" || !s.skip('=') {
			s.rest = before
			return m, nil
		}
		value, err := s.value()
		if err != nil {
			return Module{}, fmt.Errorf("option %d %w", len(m.Options)+1, err)
		}
		m.Options[name] = value
	}
}
