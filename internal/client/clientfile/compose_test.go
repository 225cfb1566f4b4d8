package clientfile

import (
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestComposedFileKeepsValuesAndWorksFromEveryDirectory(t *testing.T) {
	here, _ := filepath.Abs(".")
	values := func(dir string) settings {
		return settings{
			"sasl.password": `a\b ü=#`, jaasKey: `M required password="x\"\\ 😀";`, "ssl.truststore.certificates": "one\ntwo",
			"ssl.ca.location": dir + "ca.pem", "ssl.key.password": "${f:" + dir + "secrets:key}", "config.providers.f.class": "FileConfigProvider",
		}
	}
	text, err := Compose(values(""))
	if err != nil {
		t.Fatal(err)
	}
	got, _, err := parseProperties(text)
	if diff := cmp.Diff(values(here+"/"), got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	if _, err := Compose(settings{"sasl.username": "ann\nbootstrap.servers=elsewhere"}); err == nil {
		t.Error("a value has become a setting")
	}
}
