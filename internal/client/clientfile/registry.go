package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/client/httpaddr"
)

const registryPrefix = "schema.registry."

// Registry returns a client of the schema registry at addresses, which are separated by
// commas, or else of the file's. It returns nil if there is none. The file's credentials
// are not sent to another registry than its own.
func (f *File) Registry(addresses string, timeout time.Duration) (*sr.Client, error) {
	own := f.s[registryPrefix+"url"]
	if addresses == "" && own == "" {
		return nil, nil
	}
	ownURLs, ownUser, _ := httpaddr.Parse(own)
	urls, user, err := httpaddr.Parse(cmp.Or(addresses, own))
	if err != nil {
		return nil, err
	}
	conf, err := f.tlsOf(f.s.below(registryPrefix), registryPrefix)
	if err != nil {
		return nil, err
	}
	s := settings{}
	if own == "" || !slices.ContainsFunc(urls, func(u string) bool { return !sameServer(u, ownURLs) }) {
		maps.Copy(s, f.s)
		maps.Copy(s, f.s.below(registryPrefix))
		user = cmp.Or(user, ownUser)
	}
	next, err := f.registryTokens(s, timeout)
	if err != nil {
		return nil, err
	}
	if user == nil {
		if user, err = f.registryUser(s); err != nil {
			return nil, err
		}
	}
	headers := s.below("request.header.")
	headers["target-sr-cluster"], headers["Confluent-Identity-Pool-Id"] = s["bearer.auth.logical.cluster"], s["bearer.auth.identity.pool.id"]
	return sr.NewClient(sr.URLs(urls...), sr.UserAgent(userAgent), sr.HTTPClient(httpClient(conf, timeout)), sr.PreReq(authorize(user, next, headers)))
}

func sameServer(address string, others []string) bool {
	server := func(s string) string { return strings.Join(strings.SplitN(s+"/", "/", 4)[:3], "/") }
	return slices.ContainsFunc(others, func(other string) bool { return server(other) == server(address) })
}

func authorize(user *url.Userinfo, next tokens, headers settings) func(*http.Request) error {
	return func(req *http.Request) error {
		for name, value := range headers {
			if value != "" {
				req.Header.Set(name, value)
			}
		}
		if user != nil {
			password, _ := user.Password()
			req.SetBasicAuth(user.Username(), password)
		}
		if next == nil {
			return nil
		}
		token, err := next()
		req.Header.Set("Authorization", "Bearer "+token)
		return err
	}
}

// registryUser returns the credentials of basic authentication, or nil.
func (f *File) registryUser(s settings) (*url.Userinfo, error) {
	if s.is("basic.auth.credentials.source", "SASL_INHERIT") {
		m, err := f.module()
		if err != nil {
			return nil, err
		}
		user, password, err := f.credentials(m)
		return url.UserPassword(user, password), err
	}
	user, password, ok := strings.Cut(s["basic.auth.user.info"], ":")
	switch {
	case user == "":
		return nil, nil
	case !ok:
		return nil, errors.New("basic.auth.user.info must be USER:PASSWORD")
	case placeholder().MatchString(user), placeholder().MatchString(password):
		return nil, errors.New("basic.auth.user.info is still a placeholder: put in your own key and secret")
	}
	return url.UserPassword(user, password), nil
}

// registryTokens returns the source of bearer tokens, or nil.
func (f *File) registryTokens(s settings, timeout time.Duration) (tokens, error) {
	const sourceKey, urlKey = "bearer.auth.credentials.source", "bearer.auth.issuer.endpoint.url"
	switch strings.ToUpper(s[sourceKey]) {
	case "", "STATIC_TOKEN":
		if s["bearer.auth.token"] == "" {
			return nil, nil
		}
		return func() (string, error) { return s["bearer.auth.token"], nil }, nil
	case "OAUTHBEARER":
		conf, err := f.tlsOf(f.s.below(registryPrefix), registryPrefix)
		if err != nil {
			return nil, err
		}
		return issuer{
			urlKey: urlKey, url: s[urlKey], id: s["bearer.auth.client.id"], secret: s["bearer.auth.client.secret"], scope: s["bearer.auth.scope"],
			tls: conf, timeout: timeout,
		}.tokens()
	case "SASL_OAUTHBEARER_INHERIT":
		m, err := f.module()
		if err != nil {
			return nil, err
		}
		next, _, err := f.brokerTokens(m.options, timeout)
		return next, err
	}
	return nil, fmt.Errorf("%s: must be STATIC_TOKEN, OAUTHBEARER or SASL_OAUTHBEARER_INHERIT", s.shown(sourceKey))
}
