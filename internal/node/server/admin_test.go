package server

import "testing"

func TestStartScreenSuggestsALoginWhereOneIsNeeded(t *testing.T) {
	for listeners, want := range map[string]string{
		"A:PLAINTEXT":                  " --bootstrap-server 127.0.0.1:1",
		"A:SASL_PLAINTEXT":             " --bootstrap-server 127.0.0.1:1 --command-config PATH/TO/admin.properties",
		"A:PLAINTEXT,B:SASL_PLAINTEXT": " --bootstrap-server 127.0.0.1:2 --command-config PATH/TO/admin.properties",
		"A:SSL,B:SASL_SSL":             " --bootstrap-server 127.0.0.1:2 --command-config PATH/TO/admin.properties",
	} {
		if got, _ := withListeners(t, listeners).clientFlags(); got != want {
			t.Errorf("%s: %q, want %q", listeners, got, want)
		}
	}
}
