package console

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
)

func TestFlagsOfALoginThatWouldNotBeInForceAreRefused(t *testing.T) {
	for args, want := range map[string]string{
		"--oidc-issuer https://login.example --oidc-client-id c":        "--oidc-issuer needs --login",
		"--oidc-audience kafka":                                         "--oidc-audience needs --login",
		"--login --oidc-client-id c":                                    "needs both",
		"--login --oidc-issuer http://login.example --oidc-client-id c": "must be a URL that begins with https://",
		"--login --schema-registry-login all":                           "none, user or shared",
	} {
		cmd := Command(&app.App{Err: io.Discard, Timeout: time.Second, Bootstrap: []string{"127.0.0.1:0"}}, "test")
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(strings.Fields(args))
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

func TestPLAINOverAnOpenLinkMustBeAskedFor(t *testing.T) {
	for _, c := range []struct {
		asked, offered, broker, want string
	}{
		{"", "PLAIN SCRAM-SHA-512", "127.0.0.1:9092", "PLAIN SCRAM-SHA-512"},
		{"", "PLAIN SCRAM-SHA-512", "kafka-1:9092", "SCRAM-SHA-512"},
		{"", "PLAIN", "kafka-1", ""},
		{"plain", "PLAIN SCRAM-SHA-512", "kafka-1:9092", "PLAIN"},
		{"SCRAM-SHA-256", "PLAIN", "localhost:9092", ""},
	} {
		got, err := (&loginFlags{mechanisms: strings.Fields(c.asked)}).choose(strings.Fields(c.offered), !remote(c.broker))
		if !slices.Equal(got, strings.Fields(c.want)) || (err != nil) != (c.want == "") {
			t.Errorf("%+v: %v, %v", c, got, err)
		}
	}
}
