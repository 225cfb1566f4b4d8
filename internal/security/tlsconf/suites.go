package tlsconf

import (
	"crypto/tls"
	"slices"
	"strings"

	"github.com/tidemark-io/tidemark/internal/text/similar"
)

const suitesKey = "ssl.cipher.suites"

// tls13Suites is the number of TLS 1.3 suites in crypto/tls.
const tls13Suites = 3

// broken reports whether a suite is insecure and therefore never offered, although Go has some of these.
func broken(name string) bool {
	parts := []string{"_RC4_", "_3DES_", "_DES_", "_NULL_", "_anon_", "_EXPORT_"}
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(name, part) })
}

// servedSuites returns the suites that a list can ask for.
func servedSuites() []*tls.CipherSuite {
	all := slices.Concat(tls.CipherSuites(), tls.InsecureCipherSuites())
	return slices.DeleteFunc(all, func(c *tls.CipherSuite) bool { return broken(c.Name) })
}

func isTLS13(c *tls.CipherSuite) bool { return slices.Contains(c.SupportedVersions, tls.VersionTLS13) }

// inJavasForm reports whether a word is written as Java writes suites. It begins some old ones with SSL_.
func inJavasForm(word string) bool {
	return strings.HasPrefix(word, "TLS_") || strings.HasPrefix(word, "SSL_")
}

// suites reads ssl.cipher.suites, which is Java's list of names or OpenSSL's. What is not served is left out.
func (p *parser) suites() {
	text := p.text(suitesKey)
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",: \t\n", r) })
	if len(words) == 0 || p.problem != nil {
		return
	}
	chosen, unserved := chooseSuites(words)
	modern := 0
	for _, c := range chosen {
		if isTLS13(c) {
			modern++
			continue
		}
		p.s.Suites = append(p.s.Suites, c.ID)
		if c.Insecure {
			p.warn(suitesKey, "%s is no longer thought safe; it is offered because it is listed", c.Name)
		}
	}
	// Java uses a version only if the list has one of its suites. OpenSSL's list does not concern TLS 1.3.
	ofOpenSSL := slices.ContainsFunc(words, func(w string) bool { return !inJavasForm(w) }) &&
		(len(chosen) > 0 || slices.ContainsFunc(unserved, isSuiteOfOpenSSL))
	if modern == 0 && !ofOpenSSL {
		p.s.MaxVersion = min(p.s.MaxVersion, tls.VersionTLS12)
	}
	if len(p.s.Suites) == 0 {
		p.s.MinVersion = max(p.s.MinVersion, tls.VersionTLS13)
	}
	switch {
	case p.s.MinVersion > p.s.MaxVersion && len(unserved) > 0:
		p.refuseSuite(unserved[0])
	case p.s.MinVersion > p.s.MaxVersion:
		p.refuseValue(suitesKey, text, "has no suite of the enabled TLS versions: add one, or change ssl.enabled.protocols")
	case len(unserved) > 0:
		p.warn(suitesKey, "left out, because broken or not served: %s", strings.Join(unserved, ", "))
	}
	if modern > 0 && modern < tls13Suites {
		p.warn(suitesKey, "the suites of TLS 1.3 cannot be chosen one by one: all %d are offered", tls13Suites)
	}
}

// chooseSuites returns the suites that a list asks for, and the words that ask for none that is served. In OpenSSL's
// list, -WORD removes suites, !WORD removes them for good, and +WORD and @WORD only change their order or strength.
func chooseSuites(words []string) (chosen []*tls.CipherSuite, unserved []string) {
	var banned []*tls.CipherSuite
	has := func(list []*tls.CipherSuite) func(*tls.CipherSuite) bool {
		return func(c *tls.CipherSuite) bool {
			return slices.ContainsFunc(list, func(other *tls.CipherSuite) bool { return other.ID == c.ID })
		}
	}
	for _, word := range words {
		word, _, _ = strings.Cut(word, "@")
		switch {
		case word == "" || word[0] == '+' || word == "TLS_EMPTY_RENEGOTIATION_INFO_SCSV": // the last is only a signal
		case word[0] == '!':
			banned = append(banned, slices.DeleteFunc(suitesOf(word[1:]), has(banned))...)
		case word[0] == '-':
			chosen = slices.DeleteFunc(chosen, has(suitesOf(word[1:])))
		default:
			named := suitesOf(word)
			if len(named) == 0 {
				unserved = append(unserved, word)
			}
			if slices.ContainsFunc(named, func(c *tls.CipherSuite) bool { return !c.Insecure }) { // of a group, only the safe ones
				named = slices.DeleteFunc(named, func(c *tls.CipherSuite) bool { return c.Insecure })
			}
			chosen = append(chosen, slices.DeleteFunc(named, has(chosen))...)
		}
	}
	return slices.DeleteFunc(chosen, has(banned)), unserved
}

// suitesOf returns the served suites that a word stands for.
func suitesOf(word string) []*tls.CipherSuite {
	return slices.DeleteFunc(servedSuites(), func(c *tls.CipherSuite) bool {
		if inJavasForm(word) {
			return c.Name != "TLS_"+word[len("TLS_"):]
		}
		return isTLS13(c) || !matchesInOpenSSL(word, c.Name)
	})
}

// refuseSuite is for a list of which nothing is left.
func (p *parser) refuseSuite(word string) {
	var safe []string
	for _, c := range tls.CipherSuites() {
		safe = append(safe, c.Name)
	}
	why := "is no suite that is served here"
	if broken(word) {
		why = "is broken and not served"
	}
	p.refuseValue(suitesKey, word, "%s, and the list has no other for the enabled TLS versions; did you mean %s?",
		why, nearest(word, safe))
}

func splitList(v string) []string {
	var out []string
	for _, it := range strings.Split(v, ",") {
		if it = strings.TrimSpace(it); it != "" {
			out = append(out, it)
		}
	}
	return out
}

// nearest returns the known name that is most similar to name: the one with the most
// words in common, and among those the one with the smallest edit distance.
func nearest(name string, known []string) string {
	best, bestWords, bestDistance := "", -1, 0
	words := strings.FieldsFunc(strings.ToUpper(name), func(r rune) bool { return r == '_' || r == '-' })
	for _, k := range known {
		common := 0
		for _, w := range strings.Split(strings.ToUpper(k), "_") {
			if slices.Contains(words, w) {
				common++
			}
		}
		d := similar.Distance(name, k)
		if common > bestWords || common == bestWords && d < bestDistance {
			best, bestWords, bestDistance = k, common, d
		}
	}
	return best
}
