package postgres

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

// pgx sends every parameter that it does not know to the server, which refuses those that libpq handles itself.

// ParameterError refuses a libpq parameter. It never quotes a value.
type ParameterError struct{ Name, Problem string }

func (e *ParameterError) Error() string { return "the parameter " + e.Name + " " + e.Problem }

// unimplemented lists the parameters for features that pgx lacks, with the values that do not require the feature.
var unimplemented = map[string][]string{
	"gssencmode": {"disable", "prefer"}, "gssdelegation": {"0"}, "gsslib": {"gssapi"},
	"sslcompression": {"0", "1"}, // servers have ignored it since PostgreSQL 14
	"requiressl":     {"0"}, "load_balance_hosts": {"disable"},
	"sslcrl": nil, "sslcrldir": nil, "sslkeylogfile": nil, "requirepeer": nil, "scram_client_key": nil, "scram_server_key": nil,
	"oauth_issuer": nil, "oauth_client_id": nil, "oauth_client_secret": nil, "oauth_scope": nil,
}

// applyLibpq takes libpq's client-side parameters out of those for the server.
func applyLibpq(c *pgconn.Config) error {
	for _, name := range slices.Sorted(maps.Keys(unimplemented)) {
		switch value, accepted := take(c, name), unimplemented[name]; {
		case value == "" || slices.Contains(accepted, value):
		case accepted == nil:
			return &ParameterError{name, "is not supported"}
		default:
			return &ParameterError{name, "can only be " + strings.Join(accepted, " or ")}
		}
	}
	if name := take(c, "fallback_application_name"); name != "" && c.RuntimeParams["application_name"] == "" {
		c.RuntimeParams["application_name"] = name
	}
	return cmp.Or(applyKeepalives(c), applyTLSVersions(c), applyHostaddr(c))
}

func take(c *pgconn.Config, name string) string {
	value := c.RuntimeParams[name]
	delete(c.RuntimeParams, name)
	return value
}

func applyKeepalives(c *pgconn.Config) error {
	var numbers [4]int
	for i, name := range [...]string{"keepalives", "keepalives_idle", "keepalives_interval", "keepalives_count"} {
		value := take(c, name)
		if i == 0 {
			value = cmp.Or(value, "1")
		}
		n, err := strconv.ParseUint(cmp.Or(value, "0"), 10, 31)
		if err != nil {
			return &ParameterError{name, "must be a whole number"}
		}
		numbers[i] = int(n)
	}
	dialer := &net.Dialer{KeepAlive: -1, KeepAliveConfig: net.KeepAliveConfig{
		Enable: numbers[0] != 0, Idle: time.Duration(numbers[1]) * time.Second, Interval: time.Duration(numbers[2]) * time.Second, Count: numbers[3],
	}}
	c.DialFunc = dialer.DialContext // pgx applies connect_timeout through the context
	return nil
}

var tlsVersions = map[string]uint16{
	"": 0, "tlsv1": tls.VersionTLS10, "tlsv1.1": tls.VersionTLS11, "tlsv1.2": tls.VersionTLS12, "tlsv1.3": tls.VersionTLS13,
}

func applyTLSVersions(c *pgconn.Config) error {
	var versions [2]uint16
	for i, name := range [...]string{"ssl_min_protocol_version", "ssl_max_protocol_version"} {
		var ok bool
		if versions[i], ok = tlsVersions[strings.ToLower(take(c, name))]; !ok {
			return &ParameterError{name, "must be TLSv1, TLSv1.1, TLSv1.2 or TLSv1.3"}
		}
	}
	for _, attempt := range attempts(c) {
		if attempt.TLSConfig != nil {
			attempt.TLSConfig.MinVersion, attempt.TLSConfig.MaxVersion = versions[0], versions[1]
		}
	}
	return nil
}

// withHost makes hostaddr the host if pgx has fallen back to a Unix socket, for which it sets up no TLS.
func withHost(dsn string, given *pgconn.Config) string {
	addresses := given.RuntimeParams["hostaddr"]
	network, _ := pgconn.NetworkAddress(given.Host, given.Port)
	switch {
	case network != "unix" || !areAddresses(addresses):
		return dsn
	case strings.HasPrefix(dsn, "postgres://") || strings.HasPrefix(dsn, "postgresql://"):
		if !strings.Contains(dsn, "?") { // hostaddr is in a service file
			return dsn + "?host=" + url.QueryEscape(addresses)
		}
		return strings.TrimRight(dsn, "&") + "&host=" + url.QueryEscape(addresses)
	}
	return dsn + " host=" + addresses
}

func areAddresses(list string) bool {
	return !slices.ContainsFunc(strings.Split(list, ","), func(text string) bool {
		_, err := netip.ParseAddr(text)
		return err != nil
	})
}

// applyHostaddr replaces the DNS lookup. The host name still counts for the certificate and the password file.
func applyHostaddr(c *pgconn.Config) error {
	list := take(c, "hostaddr")
	if list == "" {
		return nil
	}
	hosts, addresses := hostsOf(c), strings.Split(list, ",")
	if !areAddresses(list) || len(hosts) > 1 && len(hosts) != len(addresses) {
		return &ParameterError{"hostaddr", "must have one IP address for each host"}
	}
	byHost := map[string][]string{}
	for i, address := range addresses {
		h := hosts[i%len(hosts)]
		byHost[h.Host] = append(byHost[h.Host], net.JoinHostPort(address, strconv.Itoa(int(h.Port))))
	}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return byHost[host], nil }
	return nil
}
