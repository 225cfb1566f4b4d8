package clientfile

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/tidemark-io/tidemark/internal/client/httpaddr"
	"github.com/tidemark-io/tidemark/internal/text/pattern"
)

// Settings that Kafka's clients do not have.
const (
	connectPrefix = "connect."
	masksKey      = "mask.rules"
)

var masksLine = pattern.Lazy(`(?m)^[ \t]*mask\.rules[ \t=:]`)

func checkMasksOnce(text []byte) error {
	if len(masksLine().FindAll(text, 2)) > 1 {
		return errors.New(masksKey + " stands twice, and only the last would hide anything: put all rules into one, with commas between them")
	}
	return nil
}

// Workers says how to reach the workers of Kafka Connect.
type Workers struct {
	URLs []string
	User *url.Userinfo // nil without a login
	HTTP *http.Client
}

// Connect returns the way to the Kafka Connect workers at addresses, which are separated by commas,
// or else of the file's. It returns nil if there are none. The file's credentials go only to its own.
func (f *File) Connect(addresses string, timeout time.Duration) (*Workers, error) {
	s := f.s.below(connectPrefix)
	if addresses == "" && s["url"] == "" {
		return nil, nil
	}
	ownURLs, ownUser, _ := httpaddr.Parse(s["url"])
	urls, user, err := httpaddr.Parse(cmp.Or(addresses, s["url"]))
	if err != nil {
		return nil, errors.New("it is not an address such as http://localhost:8083")
	}
	conf, err := f.tlsOf(s, connectPrefix)
	if err != nil {
		return nil, err
	}
	if s["url"] == "" || !slices.ContainsFunc(urls, func(u string) bool { return !sameServer(u, ownURLs) }) {
		written, err := f.registryUser(s)
		if err != nil {
			return nil, fmt.Errorf("%s%w", connectPrefix, err)
		}
		user = cmp.Or(user, ownUser, written)
	}
	return &Workers{URLs: urls, User: user, HTTP: httpClient(conf, timeout)}, nil
}

// Masks returns the file's rules for masks, with commas between them.
func (f *File) Masks() string { return f.s[masksKey] }
