package authn

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// changedKey returns the key set of an issuer, with a change to its one key.
func changedKey(t testing.TB, is *testkit.Issuer, change func(key map[string]any)) []byte {
	t.Helper()
	var set map[string][]map[string]any
	if err := json.Unmarshal(is.KeySet(), &set); err != nil {
		t.Fatal(err)
	}
	change(set["keys"][0])
	text, _ := json.Marshal(set)
	return text
}

func TestAKeyCountsWhateverItsNeedlessFieldsHave(t *testing.T) {
	is := testkit.NewIssuer(t)
	for what, change := range map[string]func(map[string]any){
		"a thumbprint that is no SHA-256": func(key map[string]any) { key["x5t#S256"] = encoded(strings.Repeat("text", 21)) },
		"a thumbprint that is no Base64":  func(key map[string]any) { key["x5t"] = "?" },
		"a certificate that is none":      func(key map[string]any) { key["x5c"] = []string{"AAAA"} },
		"a number as Java writes it": func(key map[string]any) {
			key["x"] = base64.StdEncoding.EncodeToString(append([]byte{0, 0}, fromBase64(key["x"].(string))...))
		},
	} {
		s, err := withSettings(t, append(is.Settings(), keySetAt+"file:"+testkit.WriteFile(t, "keys", changedKey(t, is, change)))...)
		if err != nil {
			t.Errorf("%s: %v", what, err)
		} else if got := outcome(t, s, is.Token("ann")); got != "ok" {
			t.Errorf("%s: %s", what, got)
		}
	}
}

func TestAKeyThatCannotBeUsedIsLoggedOnceWithIDAndReason(t *testing.T) {
	is := testkit.NewIssuer(t)
	for reason, fields := range map[string]map[string]string{
		"not a point of its curve": {"y": "AQ"},
		"its private part":         {"d": "AQ"},
		"not for signatures":       {"use": "enc"},
		"is not RSA, Ed25519":      {"crv": "secp256k1"},
		"RSA needs at least 2048":  {"kty": "RSA", "n": encoded(strings.Repeat("\xff", 128)), "e": "AQAB"},
		"not an RSA key":           {"kty": "RSA"},
	} {
		set := changedKey(t, is, func(key map[string]any) {
			key["kid"] = "of-may"
			for name, value := range fields {
				key[name] = value
			}
		})
		var log bytes.Buffer
		k := &keySet{log: slog.New(slog.NewTextHandler(&log, nil)), load: func(context.Context) ([]byte, error) { return set, nil }}
		for range 2 {
			if err := k.fetch(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if strings.Count(log.String(), "id=of-may") != 1 || !strings.Contains(log.String(), reason) {
			t.Errorf("%s: the log is %s", reason, &log)
		}
		if _, err := k.withID("of-may"); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: a login fails with %v", reason, err)
		}
		_, err := withSettings(t, append(is.Settings(), keySetAt+"file:"+testkit.WriteFile(t, "keys", set))...)
		if err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s: the start fails with %v", reason, err)
		}
	}
}

func FuzzKeySet(f *testing.F) {
	f.Add(testkit.NewIssuer(f).KeySet())
	f.Add([]byte(`{"keys":[7,null,{"kid":1},{"kty":"RSA","n":"+/8=","e":"AQAB"},{"kty":"EC","crv":"P-521"},{"kty":"OKP","crv":"Ed25519"}]}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		keys, _, _ := parseKeySet(text)
		for _, key := range keys {
			if !key.IsPublic() || !key.Valid() {
				t.Fatalf("the key %+v", key)
			}
		}
	})
}
