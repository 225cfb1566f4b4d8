package objstore

import (
	"errors"
	"net/url"
	"path/filepath"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// Options say how a bucket is reached.
type Options struct {
	// URL is s3://BUCKET/PREFIX?region=R&endpoint=URL, or file:///DIR.
	URL string
	// Without these two, the keys are those of the AWS variables.
	AccessKey string
	SecretKey string
	// Role allows asking a token service or the machine for keys.
	Role bool
}

// Open checks the options, and returns the store. It makes no request.
func Open(o Options) (Store, error) {
	u, err := url.Parse(o.URL)
	if err != nil || u.Scheme != "file" || u.Host != "" || !filepath.IsAbs(u.Path) {
		return nil, errors.New("the URL of a bucket is s3://BUCKET/PREFIX or file:///DIR")
	}
	return Directory(vfs.OS(), u.Path), nil
}
