package clientmetrics

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

const (
	// defaultIntervalMs is also the longest: a client without a subscription asks again after it.
	defaultIntervalMs = 300_000
	allMetrics        = "*"
)

// Caller is who has sent a request.
type Caller struct {
	Connection        uint64
	ClientID          string
	Software, Version string // from ApiVersions
	Address           netip.AddrPort
	Principal         string
}

// attribute returns what a selector of the setting "match" is compared with.
func (c Caller) attribute(selector string, id types.UUID) string {
	switch selector {
	case "client_instance_id":
		return id.String()
	case "client_id":
		return c.ClientID
	case "client_software_name":
		return c.Software
	case "client_software_version":
		return c.Version
	case "client_source_address":
		return c.Address.Addr().Unmap().String()
	case "client_source_port":
		return strconv.Itoa(int(c.Address.Port()))
	}
	return ""
}

// Subscription is a resource of the type CLIENT_METRICS.
type Subscription struct {
	prefixes   []string
	intervalMs int32
	match      map[string]*regexp.Regexp // by selector
}

// NewSubscription reads the settings of a subscription. They can be wrong if Apache Kafka has stored
// them, because Java's regular expressions can do more than Go's.
func NewSubscription(values map[string]string) (Subscription, error) {
	if err := config.ValidateClientMetrics(values); err != nil {
		return Subscription{}, err
	}
	r := config.Effective(config.ScopeClientMetrics, config.Layer{Source: config.SourceClientMetrics, Values: values})
	s := Subscription{prefixes: r.List("metrics"), intervalMs: int32(r.Int("interval.ms")), match: map[string]*regexp.Regexp{}}
	for _, pair := range r.List("match") {
		selector, pattern, _ := strings.Cut(pair, "=")
		whole, err := regexp.Compile("^(?:" + strings.TrimSpace(pattern) + ")$")
		if err != nil {
			return Subscription{}, fmt.Errorf("match: %w", err)
		}
		s.match[strings.TrimSpace(selector)] = whole
	}
	return s, nil
}

func (s Subscription) matches(c Caller, id types.UUID) bool {
	for selector, pattern := range s.match {
		if !pattern.MatchString(c.attribute(selector, id)) {
			return false
		}
	}
	return true
}

// order is what all the subscriptions of a client ask of it.
type order struct {
	prefixes   []string // sorted
	intervalMs int32
	checksum   uint32
}

func orderFor(all []Subscription, c Caller, id types.UUID) order {
	o := order{intervalMs: defaultIntervalMs}
	for _, s := range all {
		if s.matches(c, id) {
			o.prefixes = append(o.prefixes, s.prefixes...)
			o.intervalMs = min(o.intervalMs, s.intervalMs)
		}
	}
	slices.Sort(o.prefixes)
	o.prefixes = slices.Compact(o.prefixes)
	if slices.Contains(o.prefixes, allMetrics) {
		// That is how the protocol says "all". Kafka sends the star, for which franz-go pushes nothing.
		o.prefixes = []string{""}
	}
	o.checksum = crc32.ChecksumIEEE(fmt.Appendf(nil, "%q %d", o.prefixes, o.intervalMs))
	return o
}

// subscriptionID is how a client names its order.
func (o order) subscriptionID(id types.UUID) int32 {
	return int32(o.checksum ^ binary.BigEndian.Uint32(id[:]))
}

func (o order) asksFor(metric string) bool {
	return slices.ContainsFunc(o.prefixes, func(p string) bool { return strings.HasPrefix(metric, p) })
}
