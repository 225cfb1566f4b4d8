package listen

import (
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func TestHTTPSWithClientCertificatesAndARenewal(t *testing.T) {
	ca := testkit.NewCA(t)
	// As an editor of Windows saves it.
	cert := testkit.WriteFile(t, "own.pem", append([]byte("\ufeff"), bytes.ReplaceAll(ca.Issue(testkit.Leaf{Name: "first"}).PEM(), []byte("\n"), []byte("\r\n"))...))
	var notes strings.Builder
	l, err := Flags{Address: "127.0.0.1:0", Cert: cert, ClientCA: testkit.WriteFile(t, "ca.pem", ca.PEM())}.Open(t.Context(), &app.App{Err: &notes})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error)
	go func() { done <- l.Serve(ctx, &http.Server{Handler: http.NotFoundHandler()}) }()
	served := func(own ...tls.Certificate) string {
		client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: ca.Pool(), Certificates: own}}}
		resp, err := client.Get(l.URL())
		if err != nil {
			return "nobody"
		}
		defer resp.Body.Close()
		return resp.TLS.PeerCertificates[0].Subject.CommonName
	}
	scraper := ca.Issue(testkit.Leaf{Name: "scraper"}).TLS()
	if served() != "nobody" || served(testkit.NewCA(t).Issue(testkit.Leaf{}).TLS()) != "nobody" || served(scraper) != "first" {
		t.Error("not just the client with the right certificate is served")
	}
	for _, step := range []struct {
		content []byte
		want    string
	}{{[]byte("half a file"), "first"}, {ca.Issue(testkit.Leaf{Name: "second"}).PEM(), "second"}} {
		if err := os.WriteFile(cert, step.content, 0o600); err != nil {
			t.Fatal(err)
		}
		ticks := make(chan time.Time)
		following, end := context.WithCancel(ctx)
		go func() { ticks <- time.Time{}; end() }()
		l.follow(following, ticks)
		if got := served(scraper); got != step.want {
			t.Errorf("the certificate is %s, want %s", got, step.want)
		}
	}
	if stop(); <-done != nil || strings.Count(notes.String(), "the old certificate stays") != 1 {
		t.Errorf("the notes are %q", notes.String())
	}
}

func TestFilesThatCannotBeUsedAreNamed(t *testing.T) {
	ca := testkit.NewCA(t)
	good, empty := testkit.WriteFile(t, "own.pem", ca.Issue(testkit.Leaf{}).PEM()), testkit.WriteFile(t, "empty", nil)
	for want, f := range map[string]Flags{
		"need --tls-cert":           {ClientCA: good},
		"--tls-cert: ":              {Cert: good + ".missing"},
		"a certificate and its key": {Cert: good, Key: testkit.WriteFile(t, "other.pem", ca.Issue(testkit.Leaf{}).KeyPEM)},
		"has no certificate":        {Cert: good, ClientCA: empty},
	} {
		f.Address = "127.0.0.1:0"
		if _, err := f.Open(t.Context(), &app.App{Err: io.Discard}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", f, err, want)
		}
	}
}
