package tlsconf

import (
	"regexp"
	"slices"
	"strings"
)

// librdkafka hands ssl.cipher.suites to OpenSSL, which has names of its own for suites and for groups of them.

// openSSLGroups has, for each group, what the standard names of its suites contain. A $ stands for their end.
var openSSLGroups = map[string][]string{
	"":          {"ALL", "DEFAULT", "HIGH", "FIPS", "TLSv1.2"},
	"TLS_ECDHE": {"ECDHE", "EECDH", "ECDH", "kECDHE", "kEECDH"},
	"TLS_RSA":   {"RSA", "kRSA"},
	"_RSA_":     {"aRSA"},
	"_ECDSA_":   {"ECDSA", "aECDSA"},
	"_AES_":     {"AES"},
	"_AES_128_": {"AES128"},
	"_AES_256_": {"AES256"},
	"_GCM_":     {"AESGCM"},
	"_CBC_":     {"CBC"},
	"_CHACHA20": {"CHACHA20"},
	"_SHA$":     {"SHA", "SHA1", "SSLv3", "TLSv1", "TLSv1.0"},
	"CBC_SHA2":  {"SHA256"},
}

// inOpenSSL turns the standard name of a suite of TLS 1.2 into OpenSSL's.
var inOpenSSL = strings.NewReplacer("TLS_RSA_WITH_", "", "TLS_", "", "WITH_", "", "AES_", "AES", "CBC_", "",
	"POLY1305_SHA256", "POLY1305", "_", "-")

// matchesInOpenSSL reports whether a word stands for the suite with a standard name. The word is the name of one
// suite, or names groups that must all have it, with + between them.
func matchesInOpenSSL(word, standard string) bool {
	if word == inOpenSSL.Replace(standard) {
		return true
	}
	for group := range strings.SplitSeq(word, "+") {
		member := false
		for part, groups := range openSSLGroups {
			member = member || slices.Contains(groups, group) && strings.Contains(standard+"$", part)
		}
		if !member {
			return false
		}
	}
	return true
}

var suiteOfOpenSSL = regexp.MustCompile(`^([A-Z0-9]+-)+(SHA|SHA256|SHA384|POLY1305|CCM8?)$|^k?(DHE|EDH)(\+|$)`)

// isSuiteOfOpenSSL tells a suite that only OpenSSL has from a slip of the pen.
func isSuiteOfOpenSSL(word string) bool { return suiteOfOpenSSL.MatchString(word) }
