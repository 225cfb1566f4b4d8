package controller

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
)

// users runs AlterUserScramCredentials with one change per line:
// set NAME MECHANISM ITERATIONS [SALT], or delete NAME MECHANISM. The name - is the empty one.
func (w *world) users(a args, out *strings.Builder) recs {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	for _, line := range inputLines(a.d.Input) {
		f := append(strings.Fields(line), "", "")
		name := strings.TrimPrefix(f[1], "-")
		mechanism, _ := strconv.Atoi(f[2])
		iterations, _ := strconv.Atoi(f[3])
		if f[0] == "delete" {
			req.Deletions = append(req.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: name, Mechanism: int8(mechanism)})
			continue
		}
		req.Upsertions = append(req.Upsertions, kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
			Name: name, Mechanism: int8(mechanism), Iterations: int32(iterations), Salt: []byte(f[4]), SaltedPassword: []byte("salted"),
		})
	}
	r := w.core.AlterUserSCRAMCredentials(req)
	for _, u := range r.Response.Results {
		fmt.Fprintf(out, "%q: %s\n", u.User, codeLine(u.ErrorCode, u.ErrorMessage))
	}
	return r.Records
}

// token runs a command for delegation tokens, as the user "as" at the time "at":
// token secret=KEY, token create id=ID [owner=] [renewer=] [life=], token renew|expire id=ID [period=], token sweep.
func (w *world) token(a args, out *strings.Builder) recs {
	if a.has("secret") {
		w.core.opts.Config.TokenSecret = a.str("secret", "")
		w.core.opts.Config.TokenExpiryMs, w.core.opts.Config.TokenMaxLifetimeMs = 100, 1000
		return nil
	}
	in := TokenInput{Client: principal.User(a.str("as", "ann")), WallMs: a.int("at", 0)}
	hmac := scram.TokenHMAC(w.core.opts.Config.TokenSecret, id(a.str("id", "")).String())
	switch {
	case a.has("sweep"):
		return w.core.SweepTokens(in.WallMs)
	case a.has("renew"):
		r := w.core.RenewDelegationToken(&kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: a.int("period", -1)}, in)
		fmt.Fprintf(out, "expiry=%d ", r.Response.ExpiryTimestamp)
		return result(out, r, r.Response.ErrorCode)
	case a.has("expire"):
		r := w.core.ExpireDelegationToken(&kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: a.int("period", -1)}, in)
		fmt.Fprintf(out, "expiry=%d ", r.Response.ExpiryTimestamp)
		return result(out, r, r.Response.ErrorCode)
	}
	req := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: a.int("life", -1)}
	if p, err := principal.Parse(a.str("owner", "")); err == nil {
		req.OwnerPrincipalType, req.OwnerPrincipalName = &p.Type, &p.Name
	}
	if p, err := principal.Parse(a.str("renewer", "")); err == nil {
		req.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: p.Type, PrincipalName: p.Name}}
	}
	r := w.core.CreateDelegationToken(req, in, id(a.str("id", "")))
	fmt.Fprintf(out, "owner=%s expiry=%d max=%d ", r.Response.PrincipalName, r.Response.ExpiryTimestamp, r.Response.MaxTimestamp)
	return result(out, r, r.Response.ErrorCode)
}

func worldWithTokens() *world {
	o := testOptions(1)
	o.Config.TokenSecret, o.Config.TokenExpiryMs, o.Config.TokenMaxLifetimeMs = "key", 100, 300
	return newWorld(o, true)
}

// Whatever clients ask for, a token that has expired or was removed never comes back, none outlives
// the longest life, and only its owner and its renewers change it.
func TestPropertyTokensEndForGood(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := worldWithTokens()
		user, period := rapid.SampledFrom([]string{"ann", "bob", "cy"}), rapid.SampledFrom([]int64{-1, 0, 50, 500, 1<<63 - 1})
		ended, now := map[string]bool{}, int64(1)
		var ids []string
		for range 40 {
			now += rapid.Int64Range(0, 60).Draw(t, "wait")
			in := TokenInput{Client: principal.User(user.Draw(t, "client")), WallMs: now}
			for _, id := range ids {
				tok, ok := w.core.Image().Tokens.Get(id)
				if live := ok && !tok.Expired(now); live && (ended[id] || tok.ExpirationMs > tok.IssueMs+300) {
					t.Fatalf("at %d, %+v is valid", now, tok)
				} else if !live {
					ended[id] = true
				}
			}
			var records recs
			if step := rapid.IntRange(0, 2).Draw(t, "step"); step == 0 || len(ids) == 0 {
				renewers := []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: user.Draw(t, "renewer")}}
				r := w.core.CreateDelegationToken(&kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: period.Draw(t, "life"), Renewers: renewers}, in, w.newID())
				ids, records = append(ids, r.Response.TokenID), r.Records
			} else {
				id := rapid.SampledFrom(ids).Draw(t, "token")
				hmac, ms := scram.TokenHMAC("key", id), period.Draw(t, "period")
				records = w.core.RenewDelegationToken(&kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: ms}, in).Records
				if step == 2 {
					records = w.core.ExpireDelegationToken(&kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: ms}, in).Records
				}
				if tok, _ := w.core.Image().Tokens.Get(id); len(records) > 0 && tok.Owner != in.Client.String() && tok.Renewers[0] != in.Client.String() {
					t.Fatalf("%s has changed %+v", in.Client, tok)
				}
			}
			if err := w.append(records); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestOneUserCannotTakeAllTokens(t *testing.T) {
	w := worldWithTokens()
	create := func(user string, atMs int64) kerrors.Code {
		r := w.core.CreateDelegationToken(&kmsg.CreateDelegationTokenRequest{}, TokenInput{Client: principal.User(user), WallMs: atMs}, w.newID())
		if err := w.append(r.Records); err != nil {
			t.Fatal(err)
		}
		return kerrors.Code(r.Response.ErrorCode)
	}
	for i := range maxTokensOfOneUser {
		if code := create("ann", 0); code != kerrors.None {
			t.Fatalf("token %d: %s", i, code)
		}
	}
	if more, other, later := create("ann", 0), create("bob", 0), create("ann", 101); more != kerrors.PolicyViolation || other != kerrors.None || later != kerrors.None {
		t.Errorf("one more: %s; another user: %s; when they have expired: %s", more, other, later)
	}
}
