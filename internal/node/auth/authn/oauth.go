package authn

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/json"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/network/sasl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
)

const (
	maxTokenBytes = 64 << 10
	// maxHeaderBytes limits the part of a token that is decoded before its signature is checked. It has room
	// for a chain of certificates.
	maxHeaderBytes = 8 << 10
	// maxKeysTried limits the signature checks for a token that does not name its key.
	maxKeysTried = 8
)

// algorithms has neither "none" nor those with a shared secret, for which a public key could be passed off.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// tokenCheck checks the signed tokens (RFC 7519) of one listener.
type tokenCheck struct {
	cfg  config.OAuth
	keys *keySet
}

func (s *Service) newTokenCheck(ctx context.Context, listener string, c config.OAuth) (*tokenCheck, error) {
	keys, err := newKeySet(c, s.opts.Logger.With("listener", listener))
	if err != nil {
		return nil, err
	}
	if !s.opts.NoDownloads {
		s.running.Go(func() { keys.run(ctx) })
	}
	return &tokenCheck{cfg: c, keys: keys}, nil
}

func (t *tokenCheck) check(ctx context.Context, token string, now time.Time) (sasl.Grant, error) {
	if len(token) > maxTokenBytes || strings.IndexByte(token, '.') > maxHeaderBytes {
		return sasl.Grant{}, fmt.Errorf("the token has more than %d bytes, or its header more than %d", maxTokenBytes, maxHeaderBytes)
	}
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return sasl.Grant{}, errors.New("the token is not a JWT that is signed with RSA, ECDSA or EdDSA") // the parser may quote it
	}
	header := signed.Signatures[0].Protected
	keys, err := t.keys.find(ctx, header.KeyID)
	if err != nil {
		return sasl.Grant{}, err
	}
	for _, key := range keys[:min(len(keys), maxKeysTried)] {
		if key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if claims, err := signed.Verify(key.Key); err == nil {
			return t.grant(claims, now)
		}
	}
	return sasl.Grant{}, errors.New("no key of the key set has signed the token")
}

// grant checks the claims that the provider has signed.
func (t *tokenCheck) grant(payload []byte, now time.Time) (sasl.Grant, error) {
	var claims jwt.Claims
	var all map[string]json.RawMessage
	if json.Unmarshal(payload, &claims) != nil || json.Unmarshal(payload, &all) != nil {
		return sasl.Grant{}, errors.New("the claims of the token are malformed")
	}
	skew := time.Duration(max(0, t.cfg.ClockSkewSeconds)) * time.Second
	var name string
	switch {
	case claims.Issuer != t.cfg.Issuer:
		return sasl.Grant{}, fmt.Errorf("the issuer of the token is %.200q, not sasl.oauthbearer.expected.issuer", claims.Issuer)
	case !slices.ContainsFunc(t.cfg.Audiences, claims.Audience.Contains):
		return sasl.Grant{}, fmt.Errorf("the audience of the token is %.200q, which is not in sasl.oauthbearer.expected.audience", strings.Join(claims.Audience, ","))
	case claims.Expiry == nil:
		return sasl.Grant{}, errors.New("the token never expires")
	case json.Unmarshal(all[t.cfg.SubjectClaim], &name) != nil || strings.TrimSpace(name) == "":
		return sasl.Grant{}, fmt.Errorf("the token has no name in its claim %s", t.cfg.SubjectClaim)
	}
	if err := claims.ValidateWithLeeway(jwt.Expected{Time: now}, skew); err != nil {
		return sasl.Grant{}, fmt.Errorf("the token of %.100q is not valid at this time: %w", name, err)
	}
	end := time.Unix(min(int64(*claims.Expiry), now.AddDate(100, 0, 0).Unix()), 0)
	if !end.After(now) {
		end = end.Add(skew) // our clock may be ahead
	}
	return sasl.Grant{Principal: principal.User(name), ExpiresMs: end.UnixMilli()}, nil
}
