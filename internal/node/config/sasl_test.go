package config

import (
	"crypto/tls"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

const (
	planted   = "hunter2"
	withSASL  = "listeners=SASL_PLAINTEXT://127.0.0.1:9092\nsasl.enabled.mechanisms=PLAIN\n"
	ofSASL    = "listener.name.sasl_plaintext."
	plainLine = ofSASL + "plain.sasl.jaas.config=" + plainModule + " required "
	withOAuth = "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.expected.issuer=i\nsasl.oauthbearer.expected.audience=a\n" +
		"sasl.oauthbearer.jwks.endpoint.url=file:/keys\n"
)

func loadSASL(text string, files disk, env ...string) (ServerConfig, error) {
	c, err := LoadServer(ServerSources{FileName: "f", File: []byte(withSASL + text), Env: env, ReadFile: files.read})
	c.Warnings = slices.DeleteFunc(c.Warnings, func(w string) bool { return strings.Contains(w, "is set twice") })
	return c, err
}

func TestUsersComeFromEntriesFilesAndProviders(t *testing.T) {
	const section = " { " + scramModule + " required user_scram=x; " + plainModule + " required user_ann=%q; };\n"
	files := disk{
		"/both": fmt.Sprintf("KafkaServer"+section+"sasl_plaintext.KafkaServer"+section+"Client { x.Other required; };", "wrong", planted),
		"/one":  fmt.Sprintf("\ufeffKafkaServer"+section, planted), "/s/ann": planted, "/p": "ann=" + planted,
	}
	const providers = "config.providers=e,f,d\nconfig.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n" +
		"config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider\n" +
		"config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n"
	for text, env := range map[string]string{
		plainLine + `username="node" password="x" user_ann="hunter2";`: "",
		"sasl.jaas.file=/both": "",
		"sasl.jaas.file=/one":  "KAFKA_OPTS=-Djava.security.auth.login.config=/missing",
		"":                     "KAFKA_OPTS=-Xmx1G -Djava.security.auth.login.config==/one",
		"#":                    "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG=" + plainModule + " required user_ann=hunter2;",
		providers + plainLine + `user_ann="${e:ANN}";`:    "ANN=" + planted,
		providers + plainLine + `user_ann="${f:/p:ann}";`: "",
		providers + plainLine + `user_ann="${d:/s:ann}";`: "",
	} {
		c, err := loadSASL(text, files, env)
		if got := c.SASL["SASL_PLAINTEXT"].PlainUsers(); err != nil || !cmp.Equal(got, map[string]string{"ann": planted}) || len(c.Warnings) > 0 {
			t.Errorf("%s %s: %v, %v, %q", text, env, got, err, c.Warnings)
		}
	}
}

func TestTheLongerPrefixWins(t *testing.T) {
	c, err := loadSASL(withOAuth+ofSASL+"sasl.enabled.mechanisms=OAUTHBEARER,PLAIN,SCRAM-SHA-512\nconnections.max.reauth.ms=1\n"+
		ofSASL+"plain.connections.max.reauth.ms=3\n"+ofSASL+"sasl.oauthbearer.expected.issuer=mine\n"+
		ofSASL+"oauthbearer.sasl.oauthbearer.jwks.endpoint.url=https://idp.example/keys\n"+
		ofSASL+"oauthbearer.sasl.server.callback.handler.class="+securityPackage+".oauthbearer.OAuthBearerValidatorCallbackHandler\n", nil)
	s := c.SASL["SASL_PLAINTEXT"]
	if err != nil || len(c.Warnings) > 0 || len(s.Mechanisms) != 3 || s.OAuth.Issuer != "mine" || s.OAuth.KeySetURL != "https://idp.example/keys" ||
		!cmp.Equal(s.MaxSessionMs, map[string]int64{"OAUTHBEARER": 1, "PLAIN": 3, "SCRAM-SHA-512": 1}) {
		t.Errorf("%v, %q: %+v", err, c.Warnings, s)
	}
}

func TestALoginThatWouldNotBeEnforcedStopsTheStart(t *testing.T) {
	files := disk{
		"/ldap": "KafkaServer { com.shop.Ldap required; };", "/property": "KafkaServer { " + plainModule + ` required user_a="${hunter2}"; };`,
		"/broken": `KafkaServer { a.B required x="hunter2`,
	}
	const url, gssapi = "sasl.oauthbearer.jwks.endpoint.url", "sasl.enabled.mechanisms=GSSAPI\n" + ofSASL + "gssapi.sasl.jaas.config=" + kerberosModule + " required "
	for text, want := range map[string]string{
		"principal.builder.class=com.shop.Builder":                        "principal.builder.class",
		ofSASL + "principal.builder.class=com.shop.Builder":               ofSASL + "principal.builder.class",
		ofSASL + "plain.sasl.server.callback.handler.class=com.shop.Ldap": ofSASL + "plain.sasl.server.callback.handler.class=com.shop.Ldap: Tidemark runs no Java",
		"sasl.login.class=com.shop.Login":                                 "sasl.login.class",
		"sasl.login.callback.handler.class=com.shop.Login":                "sasl.login.callback.handler.class",
		"sasl.oauthbearer.jwt.validator.class=com.shop.Validator":         "sasl.oauthbearer.jwt.validator.class",
		"sasl.server.callback.handler.class=" + securityPackage + ".oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler": "runs no Java",
		ofSASL + "plain.sasl.jaas.config=com.shop.Ldap required x=hunter2;":                                                                       "plain.sasl.jaas.config: Tidemark runs no Java code",

		plainLine + `user_ann="hunter2`:                                  "plain.sasl.jaas.config: option 1 has a quote",
		plainLine + `user_ann="${file:/p:hunter2}";`:                     "the placeholder itself would be the value",
		"config.providers=v\n" + plainLine + `user_ann="${v:a}";`:        "cannot be replaced",
		"delegation.token.secret.key=${env:KEY}":                         "delegation.token.secret.key: has a placeholder",
		"sasl.jaas.file=/ldap":                                           "sasl.jaas.file=/ldap: section KafkaServer has the login module com.shop.Ldap",
		"sasl.jaas.file=/property":                                       "system property",
		"sasl.jaas.file=/broken":                                         "line 1: option 1",
		"sasl.jaas.file=/missing":                                        "does not exist",
		"sasl.enabled.mechanisms=PLAIN,DIGEST-MD5":                       "DIGEST-MD5 is not served",
		"sasl.enabled.mechanisms=":                                       "names no mechanism",
		"sasl.server.max.receive.size=0":                                 "nobody can log in",
		"listener.name.SASL_PLAINTEXT.plain.connections.max.reauth.ms=5": "lower case",

		withOAuth + url + "=":                                url + ": is needed",
		withOAuth + "sasl.oauthbearer.expected.issuer=":      "expected.issuer: is needed",
		withOAuth + "sasl.oauthbearer.expected.audience=":    "expected.audience: is needed",
		withOAuth + url + "=http://idp.example/keys":         "has no TLS",
		withOAuth + url + "=https://a:hunter2@idp.example/k": "has a user or a password",
		withOAuth + url + "=ldap://idp.example/keys":         "must be https",
		withOAuth + ofSASL + "oauthbearer.sasl.jaas.config=" + oauthModule + " required unsecuredValidatorRequiredScope=x;": "would not be enforced",

		"sasl.enabled.mechanisms=GSSAPI": "no JAAS entry",
		gssapi + "useTicketCache=true;":  "keyTab",
		gssapi + "keyTab=/k principal=\"kafka/h@R\";\nsasl.kerberos.principal.to.local.rules=RULE:[1:$1](a*+)":           "to.local.rules",
		"listeners=SSL://:1\nssl.keystore.location=/k\nssl.keystore.type=PEM\nssl.principal.mapping.rules=RULE:(?!a)/b/": "ssl.principal.mapping.rules",
	} {
		if _, err := loadSASL(text, files); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), planted) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestSettingsOfLoginsThatReachNoneAreReported(t *testing.T) {
	for text, want := range map[string]string{
		"listeners=PLAINTEXT://:1\nsasl.server.callback.handler.class=com.shop.Ldap\nsasl.jaas.file=/missing": "sasl.jaas.file is set but not in force: no listener has SASL",
		"sasl.jaas.config=" + plainModule + " required user_a=hunter2;":                                       "needs the names of a listener and a mechanism",
		ofSASL + "scram-sha-256.sasl.jaas.config=" + scramModule + " required;":                               "does not have SCRAM-SHA-256",
		"sasl.jaas.file=/client":        "/client has neither the section sasl_plaintext.KafkaServer nor KafkaServer",
		"listeners=SASL_PLAINTEXT://:1": "has PLAIN without TLS",
	} {
		c, err := loadSASL(text, disk{"/client": "KafkaClient { };"})
		if all := strings.Join(c.Warnings, "\n"); err != nil || !strings.Contains(all, want) || strings.Contains(all, planted) {
			t.Errorf("%s: %q, %v, want %q", text, all, err, want)
		}
	}
}

func TestACheckOfRevocationStopsOnlyASecuredNode(t *testing.T) {
	for protocol, refused := range map[string]bool{"SASL_SSL": true, "SSL": false} {
		_, err := loadSASL("listeners="+protocol+"://:1\nssl.keystore.location=/k\nssl.keystore.type=PEM", nil, "KAFKA_OPTS=-Xmx1G "+revocationProperty)
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "checkRevocation") {
			t.Errorf("%s: %v", protocol, err)
		}
	}
}

func TestAStoredSettingOfSASLIsReported(t *testing.T) {
	for name, reported := range map[string]bool{"listener.name.a.plain.sasl.jaas.config": true, "sasl.enabled.mechanisms": true, "max.connections": false} {
		if w := WarningOfStored(ScopeBroker, name, values(name, planted)); (w != "") != reported || strings.Contains(w, planted) {
			t.Errorf("%s: %q", name, w)
		}
	}
}

func TestAListenerWithSASLAsksForCertificatesOnlyByItsOwnSetting(t *testing.T) {
	const base = "listeners=SASL_SSL://:1\nssl.keystore.location=/k\nssl.keystore.type=PEM\nssl.truststore.location=/t\nssl.truststore.type=PEM\n"
	for line, want := range map[string]tls.ClientAuthType{
		"ssl.client.auth=required": tls.NoClientCert, "listener.name.sasl_ssl.ssl.client.auth=required": tls.RequireAndVerifyClientCert,
	} {
		c, err := loadSASL(base+line, nil)
		if err != nil || c.TLS["SASL_SSL"].ClientAuth != want || (len(c.Warnings) > 0) != (want == tls.NoClientCert) {
			t.Errorf("%s: %v, %v, %q", line, c.TLS["SASL_SSL"].ClientAuth, err, c.Warnings)
		}
	}
}

// A setting that is in force and names a file or an address must be one that no request can change. The
// exceptions are the stores of a listener, see TestARequestCannotLeadToAnotherDirectory.
func TestNoRequestCanNameAFileOrAnAddress(t *testing.T) {
	places, found := []string{".file", ".url", ".location", ".dir", "log.dirs", ".registry", "jaas.config", "config.providers"}, 0
	for _, k := range Broker() {
		if !k.InForce || k.Name == "cordoned.log.dirs" || !slices.ContainsFunc(places, func(s string) bool { return strings.HasSuffix(k.Name, s) }) {
			continue
		}
		found++
		for _, prefix := range []string{"", "listener.name.a.", "listener.name.a.oauthbearer.", "listener.name.a.other."} {
			for _, source := range []Source{SourceDynamicBroker, SourceDynamicDefaultBroker} {
				err := ValidateBroker(nil, Layer{Source: source, Values: map[string]string{prefix + k.Name: "/etc/passwd"}})
				if isStore := strings.HasSuffix(k.Name, "store.location") && prefix == "listener.name.a."; err == nil && !isStore {
					t.Errorf("%s can be set by a request", prefix+k.Name)
				}
			}
		}
	}
	if found < 8 {
		t.Errorf("only %d such settings were found", found)
	}
}

func TestARequestCannotLeadToAnotherDirectory(t *testing.T) {
	static := Layer{Source: SourceStatic, Values: map[string]string{
		"ssl.keystore.type": "PEM", "ssl.keystore.location": "/etc/keys/node.pem", "listener.name.b.ssl.truststore.location": "/etc/ca/ca.pem",
	}}
	for file, ok := range map[string]bool{
		"/etc/keys/node.pem": true, "/etc/keys/2027/new.pem": true, "/etc/ca/new.pem": true,
		"/etc/shadow": false, "/etc/keys/../shadow": false, "/etc/keys2/a": false, "/dev/zero": false, "node.pem": false,
	} {
		dynamic := Layer{Source: SourceDynamicBroker, Values: map[string]string{"listener.name.a.ssl.keystore.location": file}}
		if _, err := ListenerTLS(Effective(ScopeBroker, dynamic, static), "A"); (err == nil) != ok {
			t.Errorf("%s: %v", file, err)
		}
	}
}

func TestDescribeConfigsShowsNoSecretOfALogin(t *testing.T) {
	c, err := loadSASL(plainLine+"user_ann=hunter2;\ndelegation.token.secret.key=hunter2\nsasl.oauthbearer.client.credentials.client.secret=hunter2", nil)
	if err != nil {
		t.Fatal(err)
	}
	r := Effective(ScopeBroker, c.Static)
	for _, name := range r.Names() {
		d := r.Describe(name)
		for _, s := range append(d.Synonyms, DescribedSynonym{Value: d.Value}) {
			if s.Value != nil && strings.Contains(*s.Value, planted) {
				t.Errorf("%s shows its secret", name)
			}
		}
	}
}
