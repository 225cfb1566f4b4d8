package clientfile

import (
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestAWrittenFileHasTheNewLoginAndTrustButNoSecretOfItsSource(t *testing.T) {
	ca := testkit.NewCA(t)
	both := testkit.WriteFile(t, "both.pem", append(ca.Issue(testkit.Leaf{}).PEM(), ca.PEM()...))
	source, err := new(File).parse([]byte("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=root\nsasl.password=of-root\n"+
		"ssl.truststore.type=PEM\nssl.truststore.location="+both+"\nssl.keystore.type=PEM\nssl.keystore.location="+both), time.Second)
	if err != nil {
		t.Fatal(err)
	}
	for _, librdkafka := range []bool{false, true} {
		for _, password := range []string{"plain", `a"b\c' ;#=`, "pässwörd 🔑", `\ud83d\udd11`} {
			text, notes := source.For(Account{Bootstrap: []string{"a:1", "b:2"}, Mechanism: "SCRAM-SHA-256", User: "ann é", Password: password, Librdkafka: librdkafka})
			f, err := new(File).parse([]byte(text), time.Second)
			if err != nil {
				t.Fatalf("%v in\n%s", err, text)
			}
			m, _ := f.module()
			user, got, _ := f.credentials(m)
			if user != "ann é" || got != password || f.Bootstrap != "a:1,b:2" || !f.TLS.RootCAs.Equal(source.TLS.RootCAs) || len(notes)+len(f.Notes) > 0 {
				t.Errorf("user %q, password %q, notes %q %q from\n%s", user, got, notes, f.Notes, text)
			}
			if strings.Contains(text, "root") || strings.Contains(text, "PRIVATE") || strings.Contains(text, "keystore") {
				t.Errorf("a secret is in\n%s", text)
			}
		}
	}
}

func TestAPasswordOfTheTrustStoreStaysOutIfItOpensAKey(t *testing.T) {
	for password, wanted := range map[string]bool{"of-the-key": false, "of-the-trust": true} {
		w := &writer{}
		w.trust(settings{"ssl.truststore.location": "trust.p12", "ssl.truststore.password": password, "ssl.keystore.password": "of-the-key"})
		if strings.Contains(w.text.String(), password) != wanted || (len(w.notes) == 0) != wanted {
			t.Errorf("%q, notes %q", w.text.String(), w.notes)
		}
	}
}
