package principal

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// KerberosRules turn a Kerberos principal into a user's name (sasl.kerberos.principal.to.local.rules,
// KerberosShortNamer). The first rule that matches decides.
type KerberosRules struct{ rules []kerberosRule }

// kerberosRule is RULE:[components:format](match)s/from/to/g/L, or DEFAULT if it has no components.
type kerberosRule struct {
	components int
	format     replacement  // group 0 is the realm, and the others are the components
	match      *javaPattern // may be nil
	from       *javaPattern // may be nil
	to         replacement
	everywhere bool
	inCase     string
}

// ParseKerberosRules reads a list of rules.
func ParseKerberosRules(list []string) (KerberosRules, error) {
	syntax := regexp.MustCompile(`^RULE:\[([12]):([^\]]*)](\(([^)]*)\))?(s/([^/]*)/([^/]*)/(g)?)?/?([LU])?$`)
	var all KerberosRules
	for i, text := range list {
		var rule kerberosRule
		if text != "DEFAULT" {
			if err := rule.parse(syntax.FindStringSubmatch(text)); err != nil {
				return KerberosRules{}, fmt.Errorf("rule %d: %w", i+1, err)
			}
		}
		all.rules = append(all.rules, rule)
	}
	return all, nil
}

func (r *kerberosRule) parse(parts []string) (err error) {
	if parts == nil {
		return errors.New("it is neither DEFAULT nor RULE:[n:format](pattern)s/from/to/ with n 1 or 2 and an optional g, /L or /U")
	}
	r.components, r.everywhere, r.inCase = int(parts[1][0]-'0'), parts[8] != "", parts[9]
	texts := strings.Split(parts[2], "$")
	r.format = replacement{{text: texts[0], group: -1}}
	for _, text := range texts[1:] {
		rest := strings.TrimLeft(text, "0123456789")
		n, bad := strconv.Atoi(text[:len(text)-len(rest)])
		if bad != nil || n > r.components {
			return fmt.Errorf("the format %s may have $0 to $%d", parts[2], r.components)
		}
		r.format = append(r.format, piece{group: n}, piece{text: rest, group: -1})
	}
	if parts[3] != "" {
		if r.match, err = compileJava(parts[4]); err != nil {
			return err
		}
	}
	if parts[5] != "" {
		if r.from, err = compileJava(parts[6]); err == nil {
			r.to, err = r.from.parseReplacement(parts[7], false)
		}
	}
	return err
}

// Name applies the rules to the principal components[0]/components[1]@realm. DEFAULT matches the principals of
// ownRealm, and gives their first component.
func (k KerberosRules) Name(components []string, realm, ownRealm string) (string, error) {
	full := strings.Join(components, "/") + "@" + realm
	parts := append([]string{realm}, components...)
	odd := func(part string) bool { return part == "" || strings.ContainsAny(part, "/@") || breaksLine(part) }
	if len(components) < 1 || len(components) > 2 || slices.ContainsFunc(parts, odd) {
		return "", fmt.Errorf("%q is neither NAME@REALM nor NAME/HOST@REALM", full)
	}
	for _, r := range k.rules {
		name, ok := r.apply(parts, ownRealm)
		if !ok {
			continue
		}
		if odd(name) {
			return "", fmt.Errorf("sasl.kerberos.principal.to.local.rules turn %q into %q, which is not a simple name", full, name)
		}
		return inCase(name, r.inCase), nil
	}
	return "", fmt.Errorf("no rule of sasl.kerberos.principal.to.local.rules matches %q", full)
}

func (r kerberosRule) apply(parts []string, ownRealm string) (string, bool) {
	if r.components == 0 {
		return parts[1], parts[0] == ownRealm
	}
	if r.components != len(parts)-1 {
		return "", false
	}
	var b strings.Builder
	for _, p := range r.format {
		b.WriteString(p.text)
		if p.group >= 0 {
			b.WriteString(parts[p.group])
		}
	}
	name := b.String()
	if r.match != nil && !r.match.whole.MatchString(name) {
		return "", false
	}
	if r.from != nil {
		name = r.from.replace(name, r.to, r.everywhere)
	}
	return name, true
}
