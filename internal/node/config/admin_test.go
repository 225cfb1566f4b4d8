package config

import (
	"strings"
	"testing"
)

func TestSettingsOfTheAdminListenerThatWouldNotWorkStopTheStart(t *testing.T) {
	const issuer, id = "admin.console.oidc.issuer=", " admin.console.oidc.client.id=console"
	for settings, want := range map[string]string{
		"admin.ssl.listener=PLAINTEXT":                                       "no listener of that name with the protocol SSL",
		"admin.ssl.keystore.password=p":                                      "needs admin.ssl.keystore.location",
		"admin.ssl.keystore.location=a.pem admin.ssl.keystore.type=DER":      "admin.ssl.keystore.type",
		"admin.ssl.keystore.location=a.p12 admin.ssl.keystore.type=PKCS12":   "admin.ssl.keystore.",
		issuer + "http://login.example" + id:                                 "must be a URL that begins with https://",
		issuer + "https://login.example":                                     "needs admin.console.oidc.client.id",
		issuer + "https://login.example" + id:                                "OAUTHBEARER",
		id:                                                                   "needs admin.console.oidc.issuer",
		"admin.ssl.keystore.location=a.pem ssl.keystore.password=of-another": "",
	} {
		c, err := LoadServer(ServerSources{Set: strings.Fields(settings)})
		if want == "" && (err != nil || c.AdminTLS.Own == nil || c.Secured()) || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", settings, err, want)
		}
	}
}
