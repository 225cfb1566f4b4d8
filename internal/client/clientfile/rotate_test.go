package clientfile

import (
	"errors"
	"strings"
	"testing"
	"time"
)

const scramEntry = "org.apache.kafka.common.security.scram.ScramLoginModule required "

func rotated(text, password string) (string, error) {
	e, err := ParseExisting([]byte(text))
	if err != nil {
		return "", err
	}
	return e.WithPassword(Account{User: "shop", Password: password, Mechanism: "SCRAM-SHA-512"}, []string{"SCRAM-SHA-512"})
}

func TestRotatingChangesOnlyThePassword(t *testing.T) {
	const head = "# caf\xe9 \\\nsecurity.protocol = SASL_PLAINTEXT\r\nsasl.mechanism=SCRAM-SHA-512\n\n"
	for name, login := range map[string]string{
		"librdkafka": "sasl.username=shop\r\nsasl.password=OLD\r\n",
		"Java":       "sasl.jaas.config=" + scramEntry + `username='shop' password="OLD" x="y";` + "\n",
		"a comment":  "sasl.jaas.config=" + scramEntry + `/* password="a" */ username="shop" password="OLD";` + "\n",
		"a registry": "sasl.username=shop\nsasl.password=OLD\nbasic.auth.user.info=shop:OLD\n",
		"two logins": "sasl.jaas.config=" + scramEntry + `username="shop" password="OLD";` + "\n" +
			"producer.sasl.jaas.config=" + scramEntry + `username="other" password="its own";` + "\n",
	} {
		text := head + login + "linger.ms=7"
		if got, err := rotated(text, "NEW"); err != nil || got != strings.ReplaceAll(text, "OLD", "NEW") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
		for _, password := range []string{`a"b\c' ;#=\`, "pässwörd 🔑", "${env:X}x"} {
			once, _ := rotated(strings.ReplaceAll(text, "\xe9", "e"), password)
			if twice, _ := rotated(once, "OLD"); twice != strings.ReplaceAll(text, "\xe9", "e") {
				t.Errorf("%s: after %q, the file is %q", name, password, twice)
			}
			if f, err := new(File).parse([]byte(once), time.Second); password[0] != '$' {
				if err != nil {
					t.Fatalf("%s: %v in %q", name, err, once)
				}
				if got, _ := f.Password().Password(); got != password {
					t.Errorf("%s: the password is %q, want %q", name, got, password)
				}
			}
		}
	}
}

func TestRotatingReplacesALostMechanismAndJoinsContinuedLines(t *testing.T) {
	got, err := rotated("sasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config="+scramEntry+"\\\n  username=shop \\\n  password=OLD;\nacks=1\n", "NEW")
	if want := "sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=" + scramEntry + "username=shop password=\"NEW\";\nacks=1\n"; got != want {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestRotatingLeavesAloneWhatItCannotEdit(t *testing.T) {
	for text, want := range map[string]error{
		"":                                     ErrNoLogin,
		"sasl.username=ann\nsasl.password=x\n": ErrNoLogin,
		"config.providers=env\nsasl.username=shop\nsasl.password=${env:P}\n":                                        errElsewhere,
		"spring.kafka.properties.sasl.jaas.config=" + scramEntry + `username="shop" password="${pw}";`:              errElsewhere,
		"spring:\n  kafka:\n    properties:\n      sasl.jaas.config: " + scramEntry + "username=shop password=x;\n": errFramework,
	} {
		if got, err := rotated(text, "NEW"); !errors.Is(err, want) {
			t.Errorf("%q: got %q, %v, want %v", text, got, err, want)
		}
	}
}

func FuzzRotate(f *testing.F) {
	f.Add("sasl.username=shop\nsasl.password=a\\\nacks=1")
	f.Add("\ufeffsasl.jaas.config=" + scramEntry + "\\\n username=shop password='x';")
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := rotated(text, "NEW"); err == nil && got != text && !strings.Contains(got, "NEW") && !strings.Contains(got, "SHA-512") {
			t.Errorf("%q became %q", text, got)
		}
	})
}
