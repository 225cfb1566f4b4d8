package postgres

import (
	"database/sql"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"
)

// hostTimeout is the default connect_timeout for a list of hosts. Without one, a host that has lost power uses up the
// caller's whole deadline, and the next is never tried.
const hostTimeout = 3 * time.Second

// Open returns a pool for a URL or a keyword string. It does not connect yet.
func Open(dsn string) (*sql.DB, error) {
	c, err := Parse(dsn)
	if err != nil {
		return nil, err
	}
	return stdlib.OpenDB(*c), nil
}

// Parse reads a URL or a keyword string. Any error but a ParameterError may quote the password.
func Parse(dsn string) (*pgx.ConnConfig, error) {
	given, err := pgconn.ParseConfig(dsn) // unlike pgx, it keeps default_query_exec_mode among the parameters
	if err != nil {
		return nil, err
	}
	c, err := pgx.ParseConfig(withHost(dsn, given))
	if err != nil {
		return nil, err
	}
	if given.RuntimeParams["default_query_exec_mode"] == "" {
		// This mode uses no named statements. Unlike "exec", it encodes an application's arguments as pgx's default does.
		c.DefaultQueryExecMode = pgx.QueryExecModeCacheDescribe
	}
	if c.ConnectTimeout == 0 && len(hostsOf(&c.Config)) > 1 {
		c.ConnectTimeout = hostTimeout
	}
	return c, applyLibpq(&c.Config)
}

// attempts lists the ways to connect, in order. A host has two if TLS is optional.
func attempts(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// hostsOf returns one attempt for each host and port.
func hostsOf(c *pgconn.Config) []*pgconn.FallbackConfig {
	return slices.CompactFunc(attempts(c), func(a, b *pgconn.FallbackConfig) bool { return a.Host == b.Host && a.Port == b.Port })
}
