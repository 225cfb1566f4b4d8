package controller

import (
	"crypto/subtle"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/recordschema"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// This file has the commands for delegation tokens (KIP-48, KIP-373;
// DelegationTokenControlManager). The caller has checked that the client may use tokens at all,
// and that it may ask for one in another's name.

// Limits of delegation tokens. Every user may ask for tokens, and every node keeps them in memory.
const (
	maxTokens          = 50_000
	maxTokensOfOneUser = 4_000 // as owner, and as requester; so a user's deletion fits into one batch
	maxRenewers        = 16
	maxTokensPerSweep  = 1_000
)

const userPrefix = "User:"

// TokenInput is what the commands for tokens need besides their request.
type TokenInput struct {
	Client principal.Principal
	// WallMs is the time since 1970: tokens outlive the controller.
	WallMs int64
}

// TokenOwner returns the principal for which a client asks for a token.
func TokenOwner(req *kmsg.CreateDelegationTokenRequest, client principal.Principal) principal.Principal {
	if req.OwnerPrincipalName == nil || *req.OwnerPrincipalName == "" {
		return client
	}
	owner := principal.Principal{Name: *req.OwnerPrincipalName}
	if req.OwnerPrincipalType != nil {
		owner.Type = *req.OwnerPrincipalType
	}
	return owner
}

// TokenRefusal returns the response to a request for a token that is not made.
func TokenRefusal(req *kmsg.CreateDelegationTokenRequest, client principal.Principal, code kerrors.Code) *kmsg.CreateDelegationTokenResponse {
	resp := kmsg.NewPtrCreateDelegationTokenResponse()
	owner := TokenOwner(req, client)
	resp.Version, resp.ErrorCode = req.Version, int16(code)
	resp.PrincipalType, resp.PrincipalName = owner.Type, owner.Name
	resp.TokenRequesterPrincipalType, resp.TokenRequesterPrincipalName = client.Type, client.Name
	return resp
}

// CreateDelegationToken makes a token with a random id.
func (c *Core) CreateDelegationToken(req *kmsg.CreateDelegationTokenRequest, in TokenInput, id types.UUID) Result[*kmsg.CreateDelegationTokenResponse] {
	owner := TokenOwner(req, in.Client)
	code, why := c.checkNewToken(req, owner, in)
	resp := TokenRefusal(req, in.Client, code)
	if code != kerrors.None {
		return Result[*kmsg.CreateDelegationTokenResponse]{Response: resp, Refused: why}
	}
	o := c.opts.Config
	t := image.Token{ID: id.String(), Owner: owner.String(), Requester: in.Client.String(), IssueMs: in.WallMs}
	t.MaxMs = later(in.WallMs, atMost(req.MaxLifetimeMillis, o.TokenMaxLifetimeMs))
	t.ExpirationMs = min(t.MaxMs, later(in.WallMs, o.TokenExpiryMs))
	for _, r := range req.Renewers {
		t.Renewers = append(t.Renewers, userPrefix+r.PrincipalName)
	}
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = t.IssueMs, t.ExpirationMs, t.MaxMs
	resp.TokenID, resp.HMAC = t.ID, scram.TokenHMAC(o.TokenSecret, t.ID)
	// Expired tokens do not count against the limits, so some must go with each new one.
	records := append(c.SweepTokens(in.WallMs), tokenRecord(t))
	return Result[*kmsg.CreateDelegationTokenResponse]{Records: records, Response: resp}
}

func (c *Core) checkNewToken(req *kmsg.CreateDelegationTokenRequest, owner principal.Principal, in TokenInput) (code kerrors.Code, why string) {
	if c.opts.Config.TokenSecret == "" {
		return kerrors.DelegationTokenAuthDisabled, "delegation.token.secret.key is not set"
	}
	named := append([]kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: owner.Type, PrincipalName: owner.Name}}, req.Renewers...)
	for _, p := range named {
		if p.PrincipalType+":" != userPrefix {
			return kerrors.InvalidPrincipalType, "the owner and the renewers of a token must be users"
		}
		if len(p.PrincipalName) > maxCredentialPart || len(req.Renewers) > maxRenewers {
			return kerrors.InvalidRequest, "the token has too many renewers, or too long a name"
		}
	}
	all, owned, requested := 0, 0, 0
	ownerName, clientName := owner.String(), in.Client.String()
	for t := range c.now().Tokens.All() {
		if t.Expired(in.WallMs) {
			continue
		}
		all++
		if t.Owner == ownerName {
			owned++
		}
		if t.Requester == clientName {
			requested++
		}
	}
	if all >= maxTokens || max(owned, requested) >= maxTokensOfOneUser {
		return kerrors.PolicyViolation, "the cluster or the user has as many delegation tokens as are allowed"
	}
	return kerrors.None, ""
}

// RenewDelegationToken moves the expiry of a token, at most to the end of its life.
func (c *Core) RenewDelegationToken(req *kmsg.RenewDelegationTokenRequest, in TokenInput) Result[*kmsg.RenewDelegationTokenResponse] {
	resp := kmsg.NewPtrRenewDelegationTokenResponse()
	resp.Version = req.Version
	result := Result[*kmsg.RenewDelegationTokenResponse]{Response: resp}
	t, code := c.tokenWith(req.HMAC)
	switch {
	case code != kerrors.None:
	case t.Expired(in.WallMs):
		code = kerrors.DelegationTokenExpired
	case !mayRenew(t, in.Client):
		code = kerrors.DelegationTokenOwnerMismatch
	default:
		t.ExpirationMs = min(t.MaxMs, later(in.WallMs, atMost(req.RenewTimeMillis, c.opts.Config.TokenExpiryMs)))
		resp.ExpiryTimestamp, result.Records = t.ExpirationMs, []recordschema.MetadataRecord{tokenRecord(t)}
	}
	resp.ErrorCode = int16(code)
	return result
}

// ExpireDelegationToken sets the expiry of a token. A negative period removes the token.
func (c *Core) ExpireDelegationToken(req *kmsg.ExpireDelegationTokenRequest, in TokenInput) Result[*kmsg.ExpireDelegationTokenResponse] {
	resp := kmsg.NewPtrExpireDelegationTokenResponse()
	resp.Version = req.Version
	result := Result[*kmsg.ExpireDelegationTokenResponse]{Response: resp}
	t, code := c.tokenWith(req.HMAC)
	switch {
	case code != kerrors.None:
	case !mayRenew(t, in.Client):
		code = kerrors.DelegationTokenOwnerMismatch
	case req.ExpiryPeriodMillis < 0:
		resp.ExpiryTimestamp = in.WallMs
		result.Records = []recordschema.MetadataRecord{&recordschema.RemoveDelegationTokenRecord{TokenID: t.ID}}
	case t.Expired(in.WallMs):
		code = kerrors.DelegationTokenExpired
	default:
		t.ExpirationMs = min(t.MaxMs, later(in.WallMs, req.ExpiryPeriodMillis))
		resp.ExpiryTimestamp, result.Records = t.ExpirationMs, []recordschema.MetadataRecord{tokenRecord(t)}
	}
	resp.ErrorCode = int16(code)
	return result
}

// SweepTokens returns the records that remove expired tokens. Call it again until it returns none.
func (c *Core) SweepTokens(wallMs int64) []recordschema.MetadataRecord {
	var records []recordschema.MetadataRecord
	for t := range c.now().Tokens.All() {
		if t.Expired(wallMs) {
			if records = append(records, &recordschema.RemoveDelegationTokenRecord{TokenID: t.ID}); len(records) == maxTokensPerSweep {
				break
			}
		}
	}
	return records
}

func (c *Core) removeTokensOf(principals map[string]bool) (records []recordschema.MetadataRecord) {
	if len(principals) == 0 {
		return nil
	}
	for t := range c.now().Tokens.All() {
		if principals[t.Owner] || principals[t.Requester] {
			records = append(records, &recordschema.RemoveDelegationTokenRecord{TokenID: t.ID})
		}
	}
	return records
}

// tokenWith returns a copy of the token with a secret. Secrets are not stored, and computing all
// of them for each request would hold up the controller, so the core remembers them.
func (c *Core) tokenWith(hmac []byte) (image.Token, kerrors.Code) {
	if c.opts.Config.TokenSecret == "" {
		return image.Token{}, kerrors.DelegationTokenAuthDisabled
	}
	if c.tokenSecrets == nil || len(c.tokenSecrets) > 2*c.now().Tokens.Len() {
		c.tokenSecrets = map[string][]byte{}
	}
	for t := range c.now().Tokens.All() {
		secret, ok := c.tokenSecrets[t.ID]
		if !ok {
			secret = scram.TokenHMAC(c.opts.Config.TokenSecret, t.ID)
			c.tokenSecrets[t.ID] = secret
		}
		if subtle.ConstantTimeCompare(secret, hmac) == 1 {
			return *t, kerrors.None
		}
	}
	return image.Token{}, kerrors.DelegationTokenNotFound
}

func mayRenew(t image.Token, client principal.Principal) bool {
	return t.Owner == client.String() || slices.Contains(t.Renewers, client.String())
}

func tokenRecord(t image.Token) *recordschema.DelegationTokenRecord {
	return &recordschema.DelegationTokenRecord{
		TokenID: t.ID, Owner: t.Owner, Requester: t.Requester, Renewers: t.Renewers,
		IssueTimestamp: t.IssueMs, MaxTimestamp: t.MaxMs, ExpirationTimestamp: t.ExpirationMs,
	}
}

// atMost returns the period that a client asks for, or the limit if that is less or none is asked for.
func atMost(askedMs, limitMs int64) int64 {
	if askedMs > 0 {
		return min(askedMs, limitMs)
	}
	return limitMs
}

// later adds a period to a time without overflowing.
func later(atMs, periodMs int64) int64 { return atMs + min(periodMs, math.MaxInt64-atMs) }
