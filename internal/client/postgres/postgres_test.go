package postgres

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestLibpqParametersReachAServer(t *testing.T) {
	pg := testkit.StartPostgres(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // it accepts connections and never answers
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	for _, dsn := range []string{
		pg.URL + "&keepalives=1&keepalives_idle=30&keepalives_interval=5&keepalives_count=3&gssencmode=disable&sslcompression=0",
		pg.URL + "&keepalives=0&gssencmode=prefer&ssl_min_protocol_version=TLSv1.2&load_balance_hosts=disable",
		fmt.Sprintf("postgres://postgres@db.invalid:%d/postgres?hostaddr=127.0.0.1", pg.Port),
		fmt.Sprintf("postgres:///postgres?user=postgres&port=%d&hostaddr=127.0.0.1", pg.Port),
		fmt.Sprintf("user=postgres port=%d hostaddr=127.0.0.1", pg.Port),
		fmt.Sprintf("postgres://postgres@%s,127.0.0.1:%d/postgres?sslmode=disable", silent.Addr(), pg.Port),
	} {
		separator := map[bool]string{true: "&", false: " "}[strings.Contains(dsn, "?")]
		db, err := Open(dsn + separator + "fallback_application_name=shop")
		if err != nil {
			t.Fatalf("%s: %v", dsn, err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		var got string // a []byte is JSON here, and not bytea, as in pgx's default mode
		err = db.QueryRowContext(ctx, `SELECT current_setting('application_name') || (CAST($1 AS jsonb) ->> 'a') ||
			(SELECT count(*) FROM pg_prepared_statements)`, []byte(`{"a": " "}`)).Scan(&got)
		if err != nil || got != "shop 0" {
			t.Errorf("%s: %q, %v", dsn, got, err)
		}
		cancel()
		db.Close()
	}
}

func TestAParameterWithoutEffectIsRefused(t *testing.T) {
	for _, setting := range []string{
		"gssencmode=require", "sslcrl=kiwi", "requirepeer=kiwi", "load_balance_hosts=random", "keepalives_idle=kiwi",
		"hostaddr=kiwi", "hostaddr=127.0.0.1", "ssl_max_protocol_version=kiwi", "oauth_client_secret=kiwi",
	} {
		name, _, _ := strings.Cut(setting, "=")
		_, err := Parse("postgres://a.invalid,b.invalid/shop?" + setting)
		if refused, ok := errors.AsType[*ParameterError](err); !ok || refused.Name != name || strings.Contains(err.Error(), "kiwi") {
			t.Errorf("%s: %v", setting, err)
		}
	}
}

func TestExplicitSettingsWin(t *testing.T) {
	c, err := Parse("postgres://a.invalid,b.invalid/shop?sslmode=verify-full&hostaddr=127.0.0.1,127.0.0.2&ssl_min_protocol_version=TLSv1.3" +
		"&default_query_exec_mode=cache_statement&connect_timeout=20&application_name=shop&fallback_application_name=other")
	if err != nil {
		t.Fatal(err)
	}
	second := c.Fallbacks[0].TLSConfig
	got := fmt.Sprint(c.DefaultQueryExecMode, c.ConnectTimeout, c.RuntimeParams["application_name"], second.ServerName, second.MinVersion)
	if want := fmt.Sprint(pgx.QueryExecModeCacheStatement, 20*time.Second, "shop", "b.invalid", tls.VersionTLS13); got != want {
		t.Errorf("%s, want %s", got, want)
	}
}

func FuzzParse(f *testing.F) {
	f.Add("postgres://a,b/shop?hostaddr=::1,127.0.0.1&keepalives_idle=3")
	f.Add("hostaddr=127.0.0.1 gssencmode=prefer")
	f.Fuzz(func(t *testing.T, dsn string) {
		c, err := Parse(dsn)
		if err != nil {
			return
		}
		for _, name := range []string{"hostaddr", "keepalives", "gssencmode"} {
			if _, sent := c.RuntimeParams[name]; sent {
				t.Errorf("%q sends %s to the server", dsn, name)
			}
		}
	})
}
