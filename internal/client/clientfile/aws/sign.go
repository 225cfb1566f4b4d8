package aws

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"time"
)

// Presign returns the URL of a GET request for the root of endpoint, signed with Signature
// Version 4 and valid for 15 minutes. It is a secret for that long.
func (c Credentials) Presign(endpoint *url.URL, service, region string, params url.Values, now time.Time) string {
	stamp := now.UTC().Format("20060102T150405Z")
	scope := []string{stamp[:8], region, service, "aws4_request"}
	query := url.Values{
		"X-Amz-Algorithm": {"AWS4-HMAC-SHA256"}, "X-Amz-Credential": {c.AccessKeyID + "/" + strings.Join(scope, "/")},
		"X-Amz-Date": {stamp}, "X-Amz-Expires": {"900"}, "X-Amz-SignedHeaders": {"host"},
	}
	maps.Copy(query, params)
	if c.SessionToken != "" {
		query.Set("X-Amz-Security-Token", c.SessionToken)
	}
	sorted := strings.ReplaceAll(query.Encode(), "+", "%20")
	request := fmt.Appendf(nil, "GET\n/\n%s\nhost:%s\n\nhost\n%x", sorted, endpoint.Host, sha256.Sum256(nil))
	toSign := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", stamp, strings.Join(scope, "/"), sha256.Sum256(request))
	// Each part of the scope narrows the key, and the last round gives the signature.
	key := []byte("AWS4" + c.SecretAccessKey)
	for _, text := range append(scope, toSign) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%s://%s/?%s&X-Amz-Signature=%x", endpoint.Scheme, endpoint.Host, sorted, key)
}
