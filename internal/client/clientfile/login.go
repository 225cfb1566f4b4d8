package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/tidemark-io/tidemark/internal/security/jaas"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// LoginError says that there are no credentials to log in with, so no broker was asked.
type LoginError struct{ reason string }

func (e *LoginError) Error() string { return e.reason }

// mechanismOf has the login modules that serve only one mechanism.
var mechanismOf = map[string]string{
	"PlainLoginModule": "PLAIN", "OAuthBearerLoginModule": "OAUTHBEARER", "IAMLoginModule": "AWS_MSK_IAM", "Krb5LoginModule": "GSSAPI",
}

const mechanisms = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or AWS_MSK_IAM"

var errNoMechanism = errors.New("sasl.mechanism is missing: it must be " + mechanisms)

const jaasKey = "sasl.jaas.config"

// module is a login module of JAAS.
type module struct {
	name    string // of its class, without the package
	options settings
}

// module returns the login module of the file, or else that of the environment's JAAS file.
func (f *File) module() (module, error) {
	if f.s[jaasKey] == "" {
		if f.s.get("sasl.username", "sasl.password") != "" {
			return module{}, nil
		}
		mechanism := strings.ToUpper(f.s.get("sasl.mechanism", "sasl.mechanisms"))
		m, err := f.moduleInJAASFile(mechanism)
		if (mechanism == "OAUTHBEARER" || mechanism == "AWS_MSK_IAM") && mechanismOf[m.name] != mechanism {
			return module{}, nil // these need no module, so the JAAS file may be that of another program
		}
		return m, err
	}
	m, err := jaas.ParseEntry(f.s[jaasKey])
	if err != nil {
		return module{}, fmt.Errorf("%s: %w", jaasKey, err)
	}
	return module{name: m.Name(), options: m.Options}, nil
}

// logIn sets Login and Who.
func (f *File) logIn(timeout time.Duration) error {
	m, err := f.module()
	if err != nil {
		return err
	}
	key, mechanism := f.s.first("sasl.mechanism", "sasl.mechanisms")
	switch mechanism = strings.ToUpper(cmp.Or(mechanism, mechanismOf[m.name])); mechanism {
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
		return f.withPassword(mechanism, m)
	case "OAUTHBEARER":
		if strings.Contains(f.s["sasl.login.callback.handler.class"]+f.s["sasl.client.callback.handler.class"], "IAMOAuthBearer") {
			f.withIAMToken(m.options, timeout)
			return nil
		}
		return f.withToken(m.options, timeout)
	case "AWS_MSK_IAM":
		f.withIAM(m.options, timeout)
		return nil
	case "GSSAPI":
		return errors.New("Kerberos (GSSAPI) is not served: sasl.mechanism must be " + mechanisms) //nolint:staticcheck // a name
	case "":
		return errNoMechanism
	}
	return fmt.Errorf("%s: must be %s", f.s.shown(key), mechanisms)
}

// placeholder is what a provider's template, or a shell that was not run, leaves in a file.
var placeholder = pattern.Lazy(`^(\{\{ *[A-Z_]+ *\}\}|\$\{[A-Z_]+\}|<[A-Z_ -]+>)$`)

// credentials returns the user and the password of PLAIN and SCRAM.
func (f *File) credentials(m module) (user, password string, err error) {
	user, password = cmp.Or(m.options["username"], f.s["sasl.username"]), cmp.Or(m.options["password"], f.s["sasl.password"])
	const how = `write sasl.username and sasl.password, or username="..." password="..." in ` + jaasKey
	switch {
	case user == "":
		return "", "", errors.New("the user is missing: " + how)
	case password == "":
		return "", "", errors.New("the password is missing: " + how)
	case placeholder().MatchString(user), placeholder().MatchString(password):
		return "", "", errors.New("the user or the password is still a placeholder: put in your own")
	}
	return user, password, nil
}

// Password returns the user and the password of PLAIN or SCRAM, which a node's admin listener takes too, or nil.
func (f *File) Password() *url.Userinfo { return f.password }

func (f *File) withPassword(mechanism string, m module) error {
	user, password, err := f.credentials(m)
	if err != nil {
		return fmt.Errorf("%s: %w", mechanism, err)
	}
	f.Who = "user " + user + " with " + mechanism
	auth := scram.Auth{User: user, Pass: password, IsToken: m.options.is("tokenauth", "true")}
	if !auth.IsToken {
		f.password = url.UserPassword(user, password)
	}
	switch mechanism {
	case "PLAIN":
		f.Login = plain.Auth{User: user, Pass: password}.AsMechanism()
	case "SCRAM-SHA-256":
		f.Login = auth.AsSha256Mechanism()
	default:
		f.Login = auth.AsSha512Mechanism()
	}
	return nil
}
