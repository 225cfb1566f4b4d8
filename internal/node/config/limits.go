package config

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// limit is a check beyond the type, and its description.
type limit struct {
	words string
	check func(string) error
	// distinct lists keep only the first of equal elements, as Kafka's ValidList does.
	distinct bool
}

var free = limit{}

func atLeast(low int64) limit {
	return limit{
		words: fmt.Sprintf("at least %d", low),
		check: func(v string) error {
			if f, err := strconv.ParseFloat(trim(v), 64); err != nil || f < float64(low) {
				return fmt.Errorf("must be at least %d", low)
			}
			return nil
		},
	}
}

func between(low, high float64) limit {
	lo, hi := formatNumber(low), formatNumber(high)
	return limit{
		words: lo + " to " + hi,
		check: func(v string) error {
			// This also refuses NaN, which compares false with everything.
			if f, err := strconv.ParseFloat(trim(v), 64); err != nil || !(f >= low && f <= high) {
				return fmt.Errorf("must be between %s and %s", lo, hi)
			}
			return nil
		},
	}
}

func formatNumber(f float64) string {
	if f == math.Trunc(f) {
		return strconv.FormatInt(int64(f), 10)
	}
	return strconv.FormatFloat(f, 'g', -1, 64)
}

func oneOf(values ...string) limit {
	words := strings.Join(values, ", ")
	return limit{words: words, check: func(v string) error {
		if !slices.Contains(values, trim(v)) {
			return fmt.Errorf("must be one of %s", words)
		}
		return nil
	}}
}

func oneOfFold(values ...string) limit {
	words := strings.Join(values, ", ")
	return limit{words: words, check: func(v string) error {
		if !slices.ContainsFunc(values, func(s string) bool { return strings.EqualFold(s, trim(v)) }) {
			return fmt.Errorf("must be one of %s", words)
		}
		return nil
	}}
}

// listOf is Kafka's ValidList (KIP-1161). It refuses empty elements. With values it
// allows only those; without, it refuses duplicates.
func listOf(emptyAllowed bool, values ...string) limit {
	words := "no duplicates"
	if len(values) > 0 {
		words = "any of " + strings.Join(values, ", ")
	}
	if !emptyAllowed {
		words += "; not empty"
	}
	return limit{words: words, distinct: true, check: func(v string) error { return checkList(v, emptyAllowed, values) }}
}

func checkList(v string, emptyAllowed bool, values []string) error {
	items := SplitList(v)
	if len(items) == 0 && !emptyAllowed {
		return errors.New("must not be empty")
	}
	for i, it := range items {
		if it == "" {
			return errors.New("has an empty element")
		}
		if len(values) == 0 && slices.Contains(items[:i], it) { // with given values, Kafka drops duplicates instead
			return fmt.Errorf("names %q twice", it)
		}
		if len(values) > 0 && !slices.Contains(values, it) {
			return fmt.Errorf("%q is not one of %s", it, strings.Join(values, ", "))
		}
	}
	return nil
}

var notEmpty = limit{words: "not empty", check: func(v string) error {
	if trim(v) == "" {
		return errors.New("must not be empty")
	}
	return nil
}}

var notInternal = limit{words: "does not begin with __", check: func(v string) error {
	if strings.HasPrefix(trim(v), "__") {
		return errors.New("must not begin with __, which marks the internal topics")
	}
	return nil
}}

var gzipLevel = limit{words: "1 to 9, or -1", check: func(v string) error {
	if n, err := strconv.Atoi(trim(v)); err != nil || n != -1 && (n < 1 || n > 9) {
		return errors.New("must be between 1 and 9, or -1")
	}
	return nil
}}

// onlyBuiltIn refuses Java code that guards the cluster in Kafka, and would not run here. harmless are
// the values that ask for nothing more than Tidemark does.
func onlyBuiltIn(consequence string, harmless ...string) limit {
	words := "empty"
	if len(harmless) > 0 {
		words = "Kafka's default"
	}
	return limit{words: words, check: func(v string) error {
		if v = trim(v); v == "" || slices.Contains(harmless, v) {
			return nil
		}
		return fmt.Errorf("Tidemark runs no Java code, so %s; remove the line if that is what you want", consequence) //nolint:staticcheck // a name
	}}
}

var (
	noPolicy           = onlyBuiltIn("nothing would enforce this policy")
	noSecurityProvider = onlyBuiltIn("TLS would not be what this provider makes it", "SunJSSE")
	noEngineFactory    = onlyBuiltIn("its checks of certificates would not be made", "org.apache.kafka.common.security.ssl.DefaultSslEngineFactory")
	noTrustManager     = onlyBuiltIn("its checks of certificates would not be made", "PKIX", "SunX509", "SunPKIX", "X509", "X.509")
	noPrincipalBuilder = onlyBuiltIn("the clients that it refuses would be let in", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder")
)

// codecID is the number of a compression codec in record batches.
var codecID = limit{words: "0 to 4", check: func(v string) error {
	if n, err := strconv.Atoi(trim(v)); err != nil || n < 0 || n > 4 {
		return errors.New("must be 0 (none), 1 (gzip), 2 (snappy), 3 (lz4) or 4 (zstd)")
	}
	return nil
}}

var throttledPair = regexp.MustCompile(`^([0-9]+:[0-9]+)?$`)

// throttledReplicas follows ThrottledReplicaListValidator.
var throttledReplicas = limit{words: "PARTITION:BROKER pairs, or *", check: func(v string) error {
	items := SplitList(v)
	if strings.Join(items, "") == "*" {
		return nil
	}
	for _, it := range items {
		if !throttledPair.MatchString(it) {
			return fmt.Errorf("%q is not PARTITION:BROKER; write * for all replicas", it)
		}
	}
	return nil
}}

// shareReset follows ShareGroupAutoOffsetResetStrategy (KIP-932).
var shareReset = limit{words: "latest, earliest or by_duration:DURATION", check: func(v string) error {
	v = trim(v)
	if v == "latest" || v == "earliest" {
		return nil
	}
	if _, ok := ResetAgeMs(v); ok {
		return nil
	}
	return errors.New("must be latest, earliest or by_duration: and an ISO 8601 duration such as PT6H")
}}

var matchNames = []string{"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port"}

// clientMatch follows ClientMetricsConfigs.parseMatchingPatterns (KIP-714).
var clientMatch = limit{words: "NAME=PATTERN pairs", check: func(v string) error {
	if err := checkList(v, true, nil); err != nil {
		return err
	}
	for _, it := range SplitList(v) {
		name, pattern, ok := strings.Cut(it, "=")
		if !ok || strings.Contains(pattern, "=") {
			return fmt.Errorf("%q is not NAME=PATTERN", it)
		}
		if !slices.Contains(matchNames, trim(name)) {
			return fmt.Errorf("%q is not one of %s", trim(name), strings.Join(matchNames, ", "))
		}
		if _, err := regexp.Compile(trim(pattern)); err != nil {
			return fmt.Errorf("pattern %q does not compile", trim(pattern))
		}
	}
	return nil
}}

var voters = limit{words: "ID@HOST:PORT", check: func(v string) error {
	_, err := ParseVoters(v)
	return err
}}

var hostPorts = limit{words: "HOST:PORT", check: func(v string) error {
	for _, it := range SplitList(v) {
		if _, _, err := splitHostPort(it); err != nil {
			return fmt.Errorf("%q is not HOST:PORT", it)
		}
	}
	return nil
}}

var webAddress = regexp.MustCompile(`^https?://[^/\s]\S*$`)

// webAddresses does not quote a wrong address, which may contain a password.
var webAddresses = limit{words: "http or https URLs", check: func(v string) error {
	for _, it := range SplitList(v) {
		if !webAddress.MatchString(it) {
			return errors.New("must be addresses such as http://localhost:8081")
		}
	}
	return nil
}}

var durabilityLimit = limit{words: "strict, replicated, relaxed", check: func(v string) error {
	_, err := ParseDurability(trim(v))
	return err
}}
