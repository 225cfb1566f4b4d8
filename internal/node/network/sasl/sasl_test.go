package sasl

import (
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/principal"
	"github.com/tidemark-io/tidemark/internal/security/scram"
	"github.com/tidemark-io/tidemark/internal/testkit/allocs"
)

// The example of RFC 7677, section 3, whose password is "pencil".
const (
	clientNonce = "rOprNGfwEbeRWgbNEkqO"
	serverNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	clientFirst = "n,,n=user,r=" + clientNonce
	serverFirst = "r=" + clientNonce + serverNonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
	clientFinal = "c=biws,r=" + clientNonce + serverNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
	serverFinal = "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
)

var (
	salt, _ = base64.StdEncoding.DecodeString("W22ZaJ0SNY7soEsUEjb6gQ==")
	pencil  = sync.OnceValue(func() []byte { salted, _ := scram.SHA256.Salted("pencil", salt, 4096); return salted })
)

// newScram knows every name but "nobody".
func newScram(nonce string) *Scram {
	c := scram.Credential{Salt: salt, Iterations: 4096}
	c.StoredKey, c.ServerKey = scram.SHA256.Keys(pencil())
	return &Scram{Mechanism: scram.SHA256, Nonce: nonce, Find: func(name string, token bool) (Account, error) {
		a := Account{Credentials: []scram.Credential{c}, Grant: Grant{Principal: principal.User(name)}}
		if token {
			a.Grant.TokenID = name
		}
		if name == "nobody" {
			a.Missing = errors.New("no such user")
		}
		return a, nil
	}}
}

// signed adds the right proof to any final message.
func signed(first, final string) string {
	_, bare, _ := cutGS2(first)
	key := scram.SHA256.HMAC(pencil(), []byte("Client Key"))
	subtle.XORBytes(key, key, scram.SHA256.HMAC(scram.SHA256.Hash(key), []byte(bare+","+serverFirst+","+final)))
	return final + ",p=" + base64.StdEncoding.EncodeToString(key)
}

func play(e Exchange, messages ...string) (answers []string, grant *Grant, err error) {
	for _, m := range messages {
		var answer []byte
		answer, grant, err = e.Next([]byte(m))
		if answers = append(answers, string(answer)); grant != nil || err != nil {
			break
		}
	}
	return answers, grant, err
}

func TestScramFollowsTheExampleOfTheRFC(t *testing.T) {
	answers, grant, err := play(newScram(serverNonce), clientFirst, clientFinal)
	if err != nil || grant.Principal != principal.User("user") || answers[0] != serverFirst || answers[1] != serverFinal {
		t.Fatalf("%q, %v, %v", answers, grant, err)
	}
}

func TestScramRefusesAReplay(t *testing.T) {
	if _, grant, err := play(newScram("fresh"), clientFirst, clientFinal); grant != nil || err == nil {
		t.Fatalf("%v, %v", grant, err)
	}
}

// Each client here knows the password, so only the rule that it breaks can refuse it.
func TestScramChecksMoreThanTheProof(t *testing.T) {
	const full, r = clientNonce + serverNonce, ",r=" + clientNonce
	b64 := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for what, c := range map[string]struct{ first, final, user string }{
		"the nonce of librdkafka before 2.6.1": {clientFirst, "c=biws,r=" + clientNonce + full, "user"},
		"its own authorization id":             {"n,a=user,n=user" + r, "c=" + b64("n,a=user,") + ",r=" + full, "user"},
		"an escaped name":                      {"n,,n=a=2Cb=3D2C" + r, "c=biws,r=" + full, "a,b=2C"},
		"could bind the channel":               {"y,,n=user" + r, "c=" + b64("y,,") + ",r=" + full, "user"},
		"extensions":                           {clientFirst + ",x=1", "c=biws,r=" + full + ",y=2", "user"},

		"anything else in front of the nonce": {clientFirst, "c=biws,r=x" + full, ""},
		"its nonce three times":               {clientFirst, "c=biws,r=" + clientNonce + clientNonce + full, ""},
		"only its own nonce":                  {clientFirst, "c=biws" + r, ""},
		"another header":                      {clientFirst, "c=" + b64("y,,") + ",r=" + full, ""},
		"a foreign authorization id":          {"n,a=root,n=user" + r, "c=" + b64("n,a=root,") + ",r=" + full, ""},
		"demands channel binding":             {"p=tls-unique,,n=user" + r, "c=" + b64("p=tls-unique,,") + ",r=" + full, ""},
		"a mandatory extension":               {"n,,m=x,n=user" + r, "c=biws,r=" + full, ""},
		"a bad escape":                        {"n,,n=a=b" + r, "c=biws,r=" + full, ""},
		"a made-up account":                   {"n,,n=nobody" + r, "c=biws,r=" + full, ""},
	} {
		_, grant, err := play(newScram(serverNonce), c.first, signed(c.first, c.final))
		if c.user == "" && (grant != nil || err == nil) || c.user != "" && (grant == nil || grant.Principal.Name != c.user) {
			t.Errorf("%s: %v, %v", what, grant, err)
		}
	}
}

func TestScramFindsATokenOnlyIfAsked(t *testing.T) {
	for extension, want := range map[string]string{",tokenauth=true": "user", ",tokenauth=false": "", "": ""} {
		first := clientFirst + extension
		if _, grant, err := play(newScram(serverNonce), first, signed(first, "c=biws,r="+clientNonce+serverNonce)); err != nil || grant.TokenID != want {
			t.Errorf("%q: %v, %v", extension, grant, err)
		}
	}
}

// The password of each user is "pw". A token is its user's name, and lasts until 5000.
func begin(mechanism string) Exchange {
	switch mechanism {
	case principal.Plain:
		return &Plain{Check: func(_, password string) error {
			return map[string]error{"wrong": ErrWrongPassword, "busy": ErrUnavailable}[password]
		}}
	case principal.OAuthBearer:
		return &Bearer{Check: func(token string) (Grant, error) {
			return Grant{Principal: principal.User(token), ExpiresMs: 5000}, map[string]error{"bad": errors.New("bad"), "busy": ErrUnavailable}[token]
		}}
	}
	return newScram(serverNonce)
}

func bearer(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

func TestPlainAndBearerNameOnlyWhoWasProved(t *testing.T) {
	for _, c := range []struct{ mechanism, message, user string }{
		{principal.Plain, "\x00ann\x00pw", "ann"},
		{principal.Plain, "ann\x00ann\x00pw", "ann"},
		{principal.Plain, "root\x00ann\x00pw", ""},
		{principal.Plain, "\x00ann\x00wrong", ""},
		{principal.Plain, "\x00ann\x00", ""},
		{principal.Plain, "\x00\x00pw", ""},
		{principal.Plain, "\x00ann\x00pw\x00", ""},
		{principal.OAuthBearer, bearer("ann"), "ann"},
		{principal.OAuthBearer, "n,a=ann,\x01host=h\x01auth=bearer  ann\x01x=y\x01\x01", "ann"},
		{principal.OAuthBearer, "n,a=root,\x01auth=Bearer ann\x01\x01", ""},
		{principal.OAuthBearer, "n,,\x01auth=Basic ann\x01\x01", ""},
		{principal.OAuthBearer, "n,,\x01auth=Bearer bad\x01auth=Bearer ann\x01\x01", ""},
		{principal.OAuthBearer, "n,,\x01\x01", ""},
		{principal.OAuthBearer, bearer("bad"), ""},
	} {
		_, grant, err := play(begin(c.mechanism), c.message, bearer("second-try"))
		if c.user == "" && (grant != nil || err == nil) || c.user != "" && (grant == nil || grant.Principal.Name != c.user) {
			t.Errorf("%q: %v, %v", c.message, grant, err)
		}
	}
}

func newSession(maxMs int64) *Session {
	return NewSession(&Offer{
		Mechanisms:   []string{principal.Plain, principal.Scram256, principal.OAuthBearer},
		MaxSessionMs: map[string]int64{principal.Plain: maxMs, principal.OAuthBearer: maxMs},
	}, begin)
}

func logIn(s *Session, nowMs int64, mechanism string, messages ...string) Outcome {
	o := s.Handshake(1, mechanism, nowMs)
	for i := 0; o.Code == 0 && i < len(messages); i++ {
		o = s.Authenticate([]byte(messages[i]), func() int64 { return nowMs })
	}
	return o
}

func TestAnUnknownUserIsToldTheSameAsAWrongPassword(t *testing.T) {
	wrong := logIn(newSession(0), 1, principal.Scram256, clientFirst, strings.Replace(clientFinal, "p=dH", "p=AA", 1))
	unknown := logIn(newSession(0), 1, principal.Scram256, "n,,n=nobody,r="+clientNonce, clientFinal)
	if wrong.Code != kerrors.SASLAuthenticationFailed || wrong.Code != unknown.Code || wrong.Told != unknown.Told || wrong.Err == unknown.Err {
		t.Errorf("%+v\n%+v", wrong, unknown)
	}
}

func TestASessionEndsWithItsCredentialOrItsLimit(t *testing.T) {
	for _, c := range []struct {
		mechanism, message string
		maxMs, want        int64
	}{
		{principal.Plain, "\x00ann\x00pw", 0, 0}, {principal.Plain, "\x00ann\x00pw", 300, 1300}, {principal.Plain, "\x00ann\x00pw", 1<<63 - 1, 0},
		{principal.OAuthBearer, bearer("ann"), 0, 5000}, {principal.OAuthBearer, bearer("ann"), 300, 1300}, {principal.OAuthBearer, bearer("ann"), 9000, 5000},
	} {
		s := newSession(c.maxMs)
		if o := logIn(s, 1000, c.mechanism, c.message); o.Grant == nil || o.ExpiresMs != c.want {
			t.Errorf("%+v: %+v", c, o)
		}
		if c.want != 0 && (s.Admit(kmsg.Fetch, c.want-1) != nil || s.Admit(kmsg.Fetch, c.want) != ErrExpired || s.Admit(kmsg.SASLHandshake, c.want) != nil) {
			t.Errorf("%+v: the session does not end then", c)
		}
	}
	if o := logIn(newSession(0), 5000, principal.OAuthBearer, bearer("ann")); o.Grant != nil {
		t.Error("an expired credential is accepted")
	}
}

func TestReauthenticationKeepsMechanismAndPrincipal(t *testing.T) {
	for _, c := range []struct{ mechanism, message, told string }{
		{principal.Plain, "\x00ann\x00pw", ""},
		{principal.Plain, "\x00root\x00pw", "Cannot change principals"},
		{principal.Plain, "\x00ann\x00wrong", "Invalid username or password"},
		{principal.OAuthBearer, bearer("ann"), "not supported for re-authentication"},
	} {
		s := newSession(1000)
		logIn(s, 1000, principal.Plain, "\x00ann\x00pw")
		o := logIn(s, 1900, c.mechanism, c.message)
		if ok := c.told == ""; !o.Again || (o.Grant != nil) != ok || !strings.Contains(o.Told, c.told) || (s.Admit(kmsg.Fetch, 1950) == nil) != ok {
			t.Errorf("%+v: %+v", c, o)
		}
		if c.told == "" && (o.ExpiresMs != 2900 || logIn(s, 2000, c.mechanism).Code != kerrors.IllegalSASLState) {
			t.Errorf("the session lasts until %d, or can be renewed again at once", o.ExpiresMs)
		}
	}
}

func TestAClientIsNotToldThatAnUncheckedCredentialIsWrong(t *testing.T) {
	for mechanism, message := range map[string]string{principal.Plain: "\x00ann\x00busy", principal.OAuthBearer: bearer("busy")} {
		if o := logIn(newSession(0), 1, mechanism, message); o.Code != 0 || o.Answer != nil || !errors.Is(o.Err, ErrUnavailable) {
			t.Errorf("%s: %+v", mechanism, o)
		}
	}
}

// Whatever a client sends, its other requests are admitted only while a login is in force, always as the same
// user, and it cannot go on for ever without one.
func TestOnlyALoginAdmitsRequests(t *testing.T) {
	messages := []string{"\x00ann\x00pw", "\x00bob\x00pw", "\x00ann\x00wrong", bearer("ann"), bearer("bad"), "\x01", clientFirst, clientFinal}
	rapid.Check(t, func(t *rapid.T) {
		s, now := newSession(rapid.SampledFrom([]int64{0, 1500}).Draw(t, "limit")), int64(1)
		var last, o Outcome
		for step, sent := 0, 1; step < 60 && o.Err == nil; step, sent = step+1, sent+1 {
			now += rapid.Int64Range(0, 900).Draw(t, "pause")
			key := rapid.SampledFrom([]kmsg.Key{kmsg.ApiVersions, kmsg.SASLHandshake, kmsg.SASLAuthenticate, kmsg.Produce}).Draw(t, "key")
			inForce, err := last.Grant != nil && (last.ExpiresMs == 0 || now < last.ExpiresMs), s.Admit(key, now)
			switch {
			case key == kmsg.Produce && inForce != (err == nil):
				t.Fatalf("a login is in force: %v, but Admit says %v", inForce, err)
			case err != nil:
				sent-- // a real connection would end here
				continue
			case last.Grant == nil && sent > maxVersionRequests+3:
				t.Fatalf("request %d without a login", sent)
			case key == kmsg.SASLHandshake:
				o = s.Handshake(1, rapid.SampledFrom(append([]string{"GSSAPI"}, s.offer.Mechanisms...)).Draw(t, "mechanism"), now)
			case key == kmsg.SASLAuthenticate:
				o = s.Authenticate([]byte(rapid.SampledFrom(messages).Draw(t, "message")), func() int64 { return now })
			}
			if o.Grant != nil && last.Grant != nil && (o.Claimed != last.Claimed || o.Mechanism != last.Mechanism) {
				t.Fatalf("%+v became %+v", last, o)
			}
			if o.Grant != nil {
				last = o
			}
		}
		if o.Err != nil && s.Admit(kmsg.Produce, now) == nil {
			t.Fatal("a request is admitted after a failure")
		}
	})
}

func FuzzExchanges(f *testing.F) {
	f.Add(clientFirst, clientFinal)
	f.Add("a\x00a\x00pw", "")
	f.Add(bearer("bad"), "\x01")
	f.Add("n,a=u,n=u,r=1,tokenauth=true"+strings.Repeat(",", 4000), strings.Repeat(",p=", 2000))
	pencil()
	f.Fuzz(func(t *testing.T, first, second string) {
		most := 256<<10 + 32*(len(first)+len(second))
		used := allocs.Bytes(most, func() {
			for _, mechanism := range []string{principal.Plain, principal.OAuthBearer, principal.Scram256} {
				_, grant, err := play(begin(mechanism), first, second)
				if grant == nil && err == nil {
					t.Fatalf("%s goes on after two messages", mechanism)
				}
				if grant != nil && mechanism == principal.Scram256 && !strings.HasSuffix(first, clientFirst[1:]) {
					t.Fatalf("%v is let in without the password", grant.Principal)
				}
			}
		})
		if used > most {
			t.Fatalf("%d bytes were allocated, more than %d", used, most)
		}
	})
}
