package console

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/console"
	"github.com/tidemark-io/tidemark/internal/text/textfile"
)

// envClientSecret stands for --oidc-client-secret-file. No flag takes the secret itself, because
// every user of a machine can read the flags.
const envClientSecret = "TIDEMARK_OIDC_CLIENT_SECRET"

type loginFlags struct {
	mechanisms []string
	registry   string
	sso        console.SSO
	secretFile string
}

func (l *loginFlags) bind(cmd *cobra.Command, a *app.App) {
	f := cmd.Flags()
	f.BoolVar(&a.WithoutLogin, "login", false, "require visitors to log in as cluster users; credentials in "+
		"--command-config are ignored")
	f.StringSliceVar(&l.mechanisms, "login-mechanisms", nil, "use only these SASL `MECHANISMS`; without it all that the cluster offers, but PLAIN only over TLS or on this machine")
	f.StringVar(&l.registry, "schema-registry-login", string(console.RegistryAnonymous), "with --login, `WHOSE` credentials the schema registry gets: none, user (the visitor's) or shared (those of its URL or of --command-config)")
	f.StringVar(&l.sso.Issuer, "oidc-issuer", "", "with --login, offer single sign-on at the OpenID Connect provider of this `URL`")
	f.StringVar(&l.sso.ClientID, "oidc-client-id", "", "the console's OIDC client `ID`")
	f.StringVar(&l.secretFile, "oidc-client-secret-file", "", "`FILE` with the console's OIDC client secret; or set "+envClientSecret)
	f.StringVar(&l.sso.Audience, "oidc-audience", "", "the `AUDIENCE` to request access tokens for; Auth0 needs it")
	f.StringSliceVar(&l.sso.Scopes, "oidc-scopes", []string{"profile", "email"}, "`SCOPES` to request, besides openid")
}

// check refuses flags that would not be in force, so that nobody takes the console for protected.
func (l *loginFlags) check(cmd *cobra.Command, on bool) error {
	f := cmd.Flags()
	for _, name := range []string{"login-mechanisms", "schema-registry-login", "oidc-issuer", "oidc-client-id", "oidc-client-secret-file", "oidc-audience", "oidc-scopes"} {
		switch {
		case !f.Changed(name):
		case !on:
			return app.Usage("--%s needs --login", name)
		case strings.HasPrefix(name, "oidc-") && (l.sso.Issuer == "" || l.sso.ClientID == ""):
			return app.Usage("single sign-on needs both --oidc-issuer and --oidc-client-id")
		}
	}
	if !slices.Contains([]console.RegistryLogin{console.RegistryAnonymous, console.RegistryAsUser, console.RegistryShared}, console.RegistryLogin(l.registry)) {
		return app.Usage("--schema-registry-login is %q; it can be none, user or shared", l.registry)
	}
	if l.sso.Issuer == "" {
		return nil
	}
	if err := console.CheckIssuer(l.sso.Issuer); err != nil {
		return app.Usage("--oidc-issuer %v", err)
	}
	return nil
}

// open asks the cluster how its users log in.
func (l *loginFlags) open(ctx context.Context, a *app.App) (*console.Login, error) {
	login := &console.Login{Client: append(a.Dial(), console.ClientOptions()...), Registry: console.RegistryLogin(l.registry)}
	var err error
	if login.SSO, err = l.provider(a); err != nil {
		return nil, err
	}
	ctx, cancel := a.Request(ctx)
	defer cancel()
	offered, err := console.Mechanisms(ctx, login.Client)
	switch brokers := strings.Join(a.Bootstrap, ","); {
	case errors.Is(err, console.ErrNoLogin):
		return nil, app.Failed("--login: %s does not use authentication", brokers).Fix("use a listener with SASL_SSL or " +
			"SASL_PLAINTEXT, or omit --login")
	case err != nil:
		return nil, app.Failed("ask %s how its users log in: %w", brokers, err).
			Fix("check the address; for a listener with TLS, give --command-config a file with security.protocol=SASL_SSL and the trust store")
	}
	if login.Mechanisms, err = l.choose(offered, a.File.TLS != nil || !slices.ContainsFunc(a.Bootstrap, remote)); err != nil {
		return nil, err
	}
	if err := login.Check(); err != nil {
		return nil, app.Usage("--login: %v", err)
	}
	return login, nil
}

// choose returns the mechanisms to use. PLAIN sends the password as it is, so over a link that is
// not private it has to be asked for.
func (l *loginFlags) choose(offered []string, private bool) ([]string, error) {
	if len(l.mechanisms) == 0 {
		if !private && slices.Equal(offered, []string{"PLAIN"}) {
			return nil, app.Usage("--login: the cluster has only PLAIN, without TLS; to send passwords in the clear, add --login-mechanisms PLAIN")
		}
		return slices.DeleteFunc(offered, func(m string) bool { return m == "PLAIN" && !private }), nil
	}
	var chosen []string
	for _, m := range l.mechanisms {
		if m = strings.ToUpper(m); !slices.Contains(offered, m) {
			return nil, app.Usage("--login-mechanisms: the cluster does not offer %s, only %s", m, strings.Join(offered, ", "))
		}
		chosen = append(chosen, m)
	}
	return chosen, nil
}

func remote(broker string) bool {
	if host, _, err := net.SplitHostPort(broker); err == nil {
		broker = host
	}
	ip, _ := netip.ParseAddr(broker)
	return !ip.IsLoopback() && broker != "localhost" && broker != ""
}

func (l *loginFlags) provider(a *app.App) (*console.SSO, error) {
	if l.sso.Issuer == "" {
		return nil, nil
	}
	sso := l.sso
	sso.ClientSecret, sso.Logger = os.Getenv(envClientSecret), slog.New(slog.NewTextHandler(a.Err, nil))
	if l.secretFile == "" {
		return &sso, nil
	}
	text, err := textfile.ReadFile(l.secretFile)
	if err != nil {
		return nil, app.Usage("--oidc-client-secret-file: %v", err)
	}
	if sso.ClientSecret = strings.TrimSpace(string(text)); sso.ClientSecret == "" || strings.ContainsAny(sso.ClientSecret, "\r\n") {
		return nil, app.Usage("--oidc-client-secret-file: %s must have one line, with the secret", l.secretFile)
	}
	return &sso, nil
}
