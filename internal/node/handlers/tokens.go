package handlers

import (
	"context"
	"crypto/hmac"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/node/metadata/controller"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/metadata/quorumcontroller"
	"github.com/tidemark-io/tidemark/internal/node/network"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// This file handles CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40)
// and DescribeDelegationToken (41), of KIP-48 and KIP-373.

// Permissions for tokens.
var (
	toCreateToken    = inHandler("a login, not by token; for another's token, CreateTokens on that user")
	toChangeToken    = needs("a login, not by token, as the token's owner or renewer", loginDenial)
	toDescribeTokens = needs("a login, not by token; for others' tokens, Describe on the token or DescribeTokens on its owner", loginDenial)
)

// loginDenial refuses a client that has proved no name. It also refuses one that has used a token, which
// could otherwise replace that token for ever.
func loginDenial(who caller, _ kmsg.Request) kerrors.Code {
	if id := who.r.Identity; id.ByToken || id.Principal == principal.Anonymous {
		return kerrors.DelegationTokenRequestNotAllowed
	}
	return kerrors.None
}

// tokenRefusal returns the response for a client that may not have the token it asks for, or nil. It names
// the client, which the error forms of routes do not know.
func tokenRefusal(who caller, req *kmsg.CreateDelegationTokenRequest) kmsg.Response {
	client := who.r.Identity.Principal
	denial := loginDenial(who, req)
	if owner := controller.TokenOwner(req, client); denial == kerrors.None && owner != client {
		denial = who.denial(acl.CreateTokens, acl.User.Named(owner.String()))
	}
	if denial == kerrors.None {
		return nil
	}
	resp := controller.TokenRefusal(req, client, denial)
	resp.IssueTimestamp, resp.ExpiryTimestamp, resp.MaxTimestamp = -1, -1, -1
	return resp
}

func (b *Broker) createToken(ctx context.Context, r *network.Request, req *kmsg.CreateDelegationTokenRequest) kmsg.Response {
	if resp := tokenRefusal(b.dispatcher.caller(r), req); resp != nil {
		b.dispatcher.auth.changed(r, req, resp)
		return resp
	}
	return b.forward(ctx, r, req)
}

func (c *Controller) createToken(ctx context.Context, r *network.Request, req *kmsg.CreateDelegationTokenRequest) kmsg.Response {
	if resp := tokenRefusal(c.dispatcher.caller(r), req); resp != nil {
		return resp
	}
	id := NewID()
	return tokenCommand(func(core *controller.Core, req *kmsg.CreateDelegationTokenRequest, in controller.TokenInput) controller.Result[*kmsg.CreateDelegationTokenResponse] {
		return core.CreateDelegationToken(req, in, id)
	})(c, ctx, r, req)
}

// tokenCommand adapts a method of the controller core that needs the client and the time of day.
func tokenCommand[Q kmsg.Request, S kmsg.Response](run func(*controller.Core, Q, controller.TokenInput) controller.Result[S]) handler[*Controller] {
	return on(func(c *Controller, ctx context.Context, r *network.Request, req Q) kmsg.Response {
		client := r.Identity.Principal
		return submit(ctx, c, req, func(core *controller.Core, _ quorumcontroller.Input) controller.Result[S] {
			return run(core, req, controller.TokenInput{Client: client, WallMs: time.Now().UnixMilli()})
		})
	})
}

func renewTokenError(_ *kmsg.RenewDelegationTokenRequest, resp *kmsg.RenewDelegationTokenResponse, c kerrors.Code) {
	resp.ErrorCode, resp.ExpiryTimestamp = int16(c), -1
}

func expireTokenError(_ *kmsg.ExpireDelegationTokenRequest, resp *kmsg.ExpireDelegationTokenResponse, c kerrors.Code) {
	resp.ErrorCode, resp.ExpiryTimestamp = int16(c), -1
}

func (b *Broker) describeTokens(_ context.Context, r *network.Request, req *kmsg.DescribeDelegationTokenRequest) kmsg.Response {
	return describeTokens(b.dispatcher.caller(r), req, b.d.Image().Tokens, b.d.Config.Controller.TokenSecret)
}

func (c *Controller) describeTokens(_ context.Context, r *network.Request, req *kmsg.DescribeDelegationTokenRequest) kmsg.Response {
	return describeTokens(c.dispatcher.caller(r), req, c.d.Image().Tokens, c.d.Config.Controller.TokenSecret)
}

// describeTokens lists the tokens that the client may see, with their secrets
// (DelegationTokenManager.filterToken).
func describeTokens(who caller, req *kmsg.DescribeDelegationTokenRequest, all image.Tokens, secretKey string) kmsg.Response {
	resp := kmsg.NewPtrDescribeDelegationTokenResponse()
	if secretKey == "" {
		resp.ErrorCode = int16(kerrors.DelegationTokenAuthDisabled)
		return resp
	}
	client, wanted := who.r.Identity.Principal.String(), map[string]bool{}
	for _, o := range req.Owners {
		wanted[principal.Principal{Type: o.PrincipalType, Name: o.PrincipalName}.String()] = true
	}
	for t := range all.All() {
		parties := append([]string{t.Owner, t.Requester}, t.Renewers...)
		if req.Owners != nil && !slices.ContainsFunc(parties, func(p string) bool { return wanted[p] }) {
			continue
		}
		if slices.Contains(parties, client) || who.sees(acl.Describe, acl.DelegationToken.Named(t.ID)) || who.sees(acl.DescribeTokens, acl.User.Named(t.Owner)) {
			resp.TokenDetails = append(resp.TokenDetails, tokenDetail(t, secretKey))
		}
	}
	return resp
}

func tokenDetail(t *image.Token, secretKey string) kmsg.DescribeDelegationTokenResponseTokenDetail {
	out := kmsg.NewDescribeDelegationTokenResponseTokenDetail()
	out.TokenID, out.HMAC = t.ID, scram.TokenHMAC(secretKey, t.ID)
	out.IssueTimestamp, out.ExpiryTimestamp, out.MaxTimestamp = t.IssueMs, t.ExpirationMs, t.MaxMs
	out.PrincipalType, out.PrincipalName, _ = strings.Cut(t.Owner, ":")
	out.TokenRequesterPrincipalType, out.TokenRequesterPrincipalName, _ = strings.Cut(t.Requester, ":")
	for _, r := range t.Renewers {
		kind, name, _ := strings.Cut(r, ":")
		out.Renewers = append(out.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer{PrincipalType: kind, PrincipalName: name})
	}
	return out
}

// changedToken returns a check for the change of a token that resp reports, if there is one.
func (b *Broker) changedToken(req kmsg.Request, resp kmsg.Response) []func(*image.Image) bool {
	var id string
	var expiryMs int64 // negative for a token that is gone
	switch resp := resp.(type) {
	case *kmsg.CreateDelegationTokenResponse:
		id, expiryMs = resp.TokenID, resp.ExpiryTimestamp
	case *kmsg.RenewDelegationTokenResponse:
		if resp.ErrorCode == 0 {
			id, expiryMs = b.tokenWith(req.(*kmsg.RenewDelegationTokenRequest).HMAC), resp.ExpiryTimestamp
		}
	case *kmsg.ExpireDelegationTokenResponse:
		if req := req.(*kmsg.ExpireDelegationTokenRequest); resp.ErrorCode == 0 {
			if id, expiryMs = b.tokenWith(req.HMAC), resp.ExpiryTimestamp; req.ExpiryPeriodMillis < 0 {
				expiryMs = -1
			}
		}
	}
	if id == "" {
		return nil
	}
	return []func(*image.Image) bool{func(im *image.Image) bool {
		t, ok := im.Tokens.Get(id)
		return ok && t.ExpirationMs == expiryMs || !ok && expiryMs < 0
	}}
}

// tokenWith returns the id of the token with a secret, or "".
func (b *Broker) tokenWith(secret []byte) string {
	for t := range b.d.Image().Tokens.All() {
		if hmac.Equal(secret, scram.TokenHMAC(b.d.Config.Controller.TokenSecret, t.ID)) {
			return t.ID
		}
	}
	return ""
}
