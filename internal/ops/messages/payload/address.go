package payload

import (
	"errors"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/ops/pattern"
)

// nextURL finds the commas between addresses. Others may belong to a password.
var nextURL = pattern.Lazy(`, *(https?://)`)

// Addresses parses a list of addresses of a schema registry, and returns the user and password
// of one of them. Its error does not quote the list.
func Addresses(list string) (urls []string, user *url.Userinfo, err error) {
	for address := range strings.SplitSeq(nextURL().ReplaceAllString(list, "\n$1"), "\n") {
		scheme, rest, _ := strings.Cut(strings.TrimSpace(address), "://")
		// People paste passwords as they are, with / ? # and @.
		if at := strings.LastIndexByte(rest, '@'); at >= 0 {
			name, password, _ := strings.Cut(rest[:at], ":")
			user, rest = url.UserPassword(unescaped(name), unescaped(password)), rest[at+1:]
		}
		u, err := url.Parse(scheme + "://" + rest)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, nil, errors.New("it is not an address such as http://localhost:8081")
		}
		urls = append(urls, u.String())
	}
	return urls, user, nil
}

func unescaped(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// Registry returns a client for the schema registry at one of the addresses, or nil if there
// is none. An address may have a user and a password.
func Registry(addresses []string) (*sr.Client, error) {
	if len(addresses) == 0 {
		return nil, nil
	}
	urls, user, err := Addresses(strings.Join(addresses, ","))
	if err != nil {
		return nil, err
	}
	opts := []sr.ClientOpt{sr.UserAgent("tidemark"), sr.URLs(urls...)}
	if user != nil {
		password, _ := user.Password()
		opts = append(opts, sr.BasicAuth(user.Username(), password))
	}
	return sr.NewClient(opts...)
}
