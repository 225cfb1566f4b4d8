package scram

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// The exchange is the example of RFC 7677, section 3.
func TestKeysProveTheExchangeOfTheRFC(t *testing.T) {
	const nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	said := []byte("n=user,r=rOprNGfwEbeRWgbNEkqO,r=" + nonce + ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,r=" + nonce)
	c, err := ParseArgument("SCRAM-SHA-256=[name=user,password=pencil,salt=W22ZaJ0SNY7soEsUEjb6gQ==]", nil)
	if err != nil {
		t.Fatal(err)
	}
	if got := base64.StdEncoding.EncodeToString(SHA256.HMAC(c.ServerKey, said)); got != "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=" {
		t.Errorf("the server's signature is %s", got)
	}
	key, _ := base64.StdEncoding.DecodeString("dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=")
	for i, b := range SHA256.HMAC(c.StoredKey, said) {
		key[i] ^= b
	}
	if !bytes.Equal(SHA256.Hash(key), c.StoredKey) {
		t.Error("the stored key does not accept the client's proof")
	}
}

func TestArgumentsAsPeopleWriteThem(t *testing.T) {
	salt := []byte("a salt of enough bytes")
	salted, _ := SHA512.Salted("pw", salt, 8192)
	b64 := base64.StdEncoding.EncodeToString
	for text, password := range map[string]string{
		`SCRAM-SHA-512=[name=ann,password=pw,iterations=8192]`:                                                 "pw",
		` SCRAM-SHA-512=[name="ann", iterations=8192, password="pw"] `:                                         "pw",
		`SCRAM-SHA-512=[password="a,b=]",name=ann,iterations=8192]`:                                            "a,b=]",
		`SCRAM-SHA-512=[name=ann,iterations=8192,password="a,b"]`:                                              "a,b",
		`SCRAM-SHA-512=[name=ann,iterations=8192,password="open]`:                                              `"open`,
		`SCRAM-SHA-512=[name=ann,iterations=8192,salt="` + b64(salt) + `",saltedpassword=` + b64(salted) + `]`: "pw",
	} {
		want, _ := NewCredential(SHA512, "ann", password, salt, 8192)
		got, err := ParseArgument(text, salt)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%s: %v\n%s", text, err, diff)
		}
	}
}

func TestBadArgumentNamesItsCauseButNoSecret(t *testing.T) {
	for text, cause := range map[string]string{
		`SCRAM-SHA-1=[name=a,password=hush]`:                     "must begin",
		`SCRAM-SHA-256=name=a,password=hush`:                     "[ and ]",
		`SCRAM-SHA-256=[password=hush]`:                          "name is missing",
		`SCRAM-SHA-256=[name=a,password=x,hush=1]`:               "part 3",
		`SCRAM-SHA-256=[name=a,password=hush,password=hush]`:     "twice",
		`SCRAM-SHA-256=[name=a,password=]`:                       "needs a password",
		`SCRAM-SHA-256=[name=a,saltedpassword=hush]`:             "with its salt",
		`SCRAM-SHA-256=[name=a,saltedpassword=hush,salt=YQ==]`:   "32 bytes",
		`SCRAM-SHA-256=[name=a,password=hush,salt=!]`:            "salt must be",
		`SCRAM-SHA-256=[name=a,password=hush,iterations=4095]`:   "iterations",
		`SCRAM-SHA-256=[name=a,password=hush,iterations=100000]`: "iterations",
	} {
		_, err := ParseArgument(text, []byte("salt"))
		if err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v, want an error with %q", text, err, cause)
		}
	}
}

func FuzzParseArgument(f *testing.F) {
	f.Add(`SCRAM-SHA-256=[name="a",password="b,c",iterations=4096,salt=YQ==]`)
	f.Fuzz(func(t *testing.T, text string) {
		c, err := ParseArgument(text, []byte("salt"))
		if err == nil && (c.User == "" || len(c.Salt) == 0 || len(c.StoredKey) != c.Mechanism.Size() || c.Iterations < MinIterations) {
			t.Errorf("accepted as %+v", c)
		}
	})
}
