package push

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/internal/ops/push/contract"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func event(value string) contract.Event {
	return contract.EventOf(consumer.Record{Topic: "orders", Value: []byte(value)}, "billing", "text/plain")
}

func expect(t *testing.T, got contract.Answer, outcome contract.Outcome, reason string) {
	t.Helper()
	if got.Outcome != outcome || !strings.Contains(got.Reason, reason) || strings.Contains(got.Reason, "s3cret") {
		t.Errorf("%+v, want %s for %q, and no secret", got, outcome, reason)
	}
}

func TestEndpoint(t *testing.T) {
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch token := r.Header.Get("Authorization"); {
		case r.URL.Path != "/":
			t.Error("a redirect was followed")
		case token != "Bearer s3cret-new":
			http.Error(w, token, http.StatusUnauthorized)
		case string(body) == "quote":
			http.Error(w, "token s3cret-new", http.StatusInternalServerError)
		case string(body) == "redirect":
			http.Redirect(w, r, "/elsewhere", http.StatusTemporaryRedirect)
		case string(body) == "hang":
			<-r.Context().Done()
		case string(body) == "break":
			w.Header().Set("Content-Length", "10")
		case string(body) == "endless":
			w.WriteHeader(http.StatusUnprocessableEntity)
			for err := error(nil); err == nil; {
				_, err = w.Write(make([]byte, 4096))
			}
		}
	}))
	defer srv.Close()
	file := filepath.Join(t.TempDir(), "headers")
	os.WriteFile(file, []byte("Authorization: Bearer s3cret-old\n"), 0o600)
	e, err := NewEndpoint(EndpointOptions{URL: srv.URL + "/?key=s3cret", HeaderFile: file, Timeout: testkit.Patience, Concurrency: 1})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	os.WriteFile(file, []byte("\ufeff# renewed\r\nAuthorization: Bearer s3cret-new\r\n"), 0o600)
	expect(t, e.Deliver(t.Context(), event("")), contract.Pause, "refuses our credentials")
	expect(t, e.Deliver(t.Context(), event("")), contract.Done, "")
	expect(t, e.Deliver(t.Context(), event("quote")), contract.Retry, "HTTP 500: token *")
	expect(t, e.Deliver(t.Context(), event("redirect")), contract.Pause, "not followed")
	expect(t, e.Deliver(t.Context(), event("break")), contract.Pause, "no answer")
	expect(t, e.Deliver(t.Context(), event("endless")), contract.Quarantine, "HTTP 422")
	e.o.Timeout = 50 * time.Millisecond
	expect(t, e.Deliver(t.Context(), event("hang")), contract.Pause, "no answer within")
	e.o.Timeout = testkit.Patience
	srv.Close()
	expect(t, e.Deliver(t.Context(), event("")), contract.Pause, "is down")
}

func TestAURLWithALoginIsRefusedAndNotQuoted(t *testing.T) {
	for _, url := range []string{"http://u:s3cret@127.0.0.1/", "http://u:s3cret/x@127.0.0.1/", "http://u:1/s3cret@127.0.0.1/", "127.0.0.1:1/s3cret", "file:///s3cret"} {
		if _, err := NewEndpoint(EndpointOptions{URL: url}); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: %v", url, err)
		}
	}
}

func FuzzCredentials(f *testing.F) {
	for _, text := range []string{"Authorization: Bearer s3cret", "s3cret", "ce-id: s3cret", "A b: s3cret", "A: s3cret\x00", ""} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		c, err := parseCredentials(text)
		if err != nil {
			if strings.Contains(err.Error(), "s3cret") {
				t.Fatalf("%v quotes the file", err)
			}
			return
		}
		for name, values := range c.headers {
			if strings.HasPrefix(name, "Ce-") || strings.ContainsAny(name+values[0], "\r\n\x00") || c.hide(values[0]) != "*" {
				t.Fatalf("header %q: %q", name, values)
			}
		}
	})
}

const done = `echo '{"delivery":"%d","outcome":"done"}'`

func TestAProgramThatFailsPausesAndIsStartedAgain(t *testing.T) {
	for fault, reason := range map[string]string{
		"exit 3":                       "ended: exit status 3",
		"sleep 600 & exit 4":           "ended: exit status 4",
		"echo hello; sleep 600":        "no answer: hello",
		"head -c 70000 /dev/zero; cat": "a line of more than",
		fmt.Sprintf(done, 9) + "; cat": "delivery 9",
		"sleep 600":                    "no answer within",
	} {
		mark := filepath.Join(t.TempDir(), "mended")
		p := NewProgram(fmt.Sprintf("if [ -e %q ]; then read l; "+done+"; else %s; fi", mark, 1, fault), os.Stderr, testkit.Patience)
		if fault == "sleep 600" {
			p.timeout = 50 * time.Millisecond
		}
		// The event is larger than a pipe, and none of these programs reads it in time.
		expect(t, p.Deliver(t.Context(), event(strings.Repeat("x", 1<<20))), contract.Pause, reason)
		os.WriteFile(mark, nil, 0o600)
		p.timeout = testkit.Patience
		expect(t, p.Deliver(t.Context(), event("")), contract.Done, "")
		p.Close()
	}
}

func TestAProgramMayAnswerInAnyOrderAndEndsWithItsInput(t *testing.T) {
	mark := filepath.Join(t.TempDir(), "ended")
	p := NewProgram(fmt.Sprintf("read a; read b; "+done+"; "+done+"; cat; touch %q", 2, 1, mark), os.Stderr, testkit.Patience)
	var both sync.WaitGroup
	for range 2 {
		both.Go(func() { expect(t, p.Deliver(t.Context(), event("")), contract.Done, "") })
	}
	both.Wait()
	p.Close()
	if _, err := os.Stat(mark); err != nil {
		t.Errorf("the program did not end by itself: %v", err)
	}
}
