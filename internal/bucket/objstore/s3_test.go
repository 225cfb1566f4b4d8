package objstore

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const testSecret = "the-secret"

// scripted returns a store that opens no socket. Each request goes through a pipe to serve.
func scripted(t *testing.T, o Options, serve func(req *http.Request, conn net.Conn)) (Store, error) {
	transport := newTransport()
	transport.Proxy = nil
	transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			if req, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
				serve(req, server)
			}
		}()
		return client, nil
	}
	transport.DisableKeepAlives = true
	at, err := parseURL("s3://logs?endpoint=http://127.0.0.1:1")
	if err != nil {
		t.Fatal(err)
	}
	return openS3(at, o, transport)
}

func withKeys(t *testing.T, serve func(req *http.Request, conn net.Conn)) Store {
	s, err := scripted(t, Options{AccessKey: "id", SecretKey: testSecret}, serve)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func head(conn net.Conn, status, sizeBytes int, more string) {
	fmt.Fprintf(conn, "HTTP/1.1 %d X\r\nContent-Length: %d\r\nLast-Modified: Mon, 02 Jan 2006 15:04:05 GMT\r\n%s\r\n", status, sizeBytes, more)
}

func answer(status int, header, body string) func(*http.Request, net.Conn) {
	return func(req *http.Request, conn net.Conn) {
		io.Copy(io.Discard, req.Body)
		head(conn, status, len(body), header)
		io.WriteString(conn, body)
	}
}

// The clock of synctest is exact, so these tests may assert durations.
func TestARequestEndsOnlyWithoutProgress(t *testing.T) {
	const steps, pause = 4, stallTimeout - time.Second
	content := make([]byte, steps*32<<10)
	put := func(ctx context.Context, s Store) error { return s.Put(ctx, "key", Bytes(content)) }
	get := func(ctx context.Context, s Store) error {
		_, err := ReadAll(ctx, s, "key", steps)
		return err
	}
	take := func(n int) func(*http.Request, net.Conn) {
		return func(req *http.Request, conn net.Conn) {
			for range n {
				time.Sleep(pause)
				io.CopyN(io.Discard, req.Body, 32<<10)
			}
			if n == steps {
				head(conn, http.StatusOK, 0, "ETag: \"1\"\r\n")
			}
			time.Sleep(time.Hour)
		}
	}
	give := func(n int) func(*http.Request, net.Conn) {
		return func(_ *http.Request, conn net.Conn) {
			head(conn, http.StatusOK, steps, "")
			for range n {
				time.Sleep(pause)
				io.WriteString(conn, "a")
			}
			time.Sleep(time.Hour)
		}
	}
	for name, c := range map[string]struct {
		request func(context.Context, Store) error
		serve   func(*http.Request, net.Conn)
		takes   time.Duration
		want    error
	}{
		"no answer":        {get, take(0), stallTimeout, ErrNoAnswer},
		"slow upload":      {put, take(steps), steps * pause, nil},
		"stalled upload":   {put, take(2), 2*pause + stallTimeout, ErrNoAnswer},
		"slow download":    {get, give(steps), steps * pause, nil},
		"stalled download": {get, give(2), 2*pause + stallTimeout, ErrNoAnswer},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := c.request(t.Context(), withKeys(t, c.serve))
			if !errors.Is(err, c.want) || time.Since(began).Truncate(time.Second) != c.takes { // the library pauses after a failure
				t.Errorf("%s has ended after %v with %v", name, time.Since(began), err)
			}
			time.Sleep(2 * time.Hour)
		})
	}
}

func TestTheCallersPausesAreNotTheStores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withKeys(t, answer(http.StatusOK, "ETag: \"1\"\r\n", "text"))
		content := Bytes([]byte("text"))
		slow, feed := io.Pipe()
		content.Reader = slow
		time.AfterFunc(time.Hour, func() {
			io.WriteString(feed, "text")
			feed.Close()
		})
		unwritten := s.Put(t.Context(), "key", content)
		body, err := s.Get(t.Context(), "key", 0, ToEnd)
		if err != nil || unwritten != nil {
			t.Fatal(err, unwritten)
		}
		defer body.Close()
		time.Sleep(time.Hour)
		if got, err := io.ReadAll(body); string(got) != "text" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

func TestARefusalOfALargeObjectKeepsItsReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := withKeys(t, func(_ *http.Request, conn net.Conn) {
			time.Sleep(time.Millisecond)
			head(conn, http.StatusInsufficientStorage, 0, "Connection: close\r\n")
		})
		content := bytes.NewReader(make([]byte, askFirstBytes))
		err := s.Put(t.Context(), "key", Content{Reader: content, SizeBytes: askFirstBytes})
		if !errors.Is(err, ErrFull) || content.Len() != askFirstBytes {
			t.Errorf("got %v, and %d bytes were not sent", err, content.Len())
		}
	})
}

func TestABrokenConnectionIsNotTheEndOfAnObject(t *testing.T) {
	s := withKeys(t, func(_ *http.Request, conn net.Conn) {
		head(conn, http.StatusPartialContent, 10, "")
		io.WriteString(conn, "half")
	})
	body, err := s.Get(t.Context(), "key", 0, 10)
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if _, err := io.ReadAll(body); !errors.Is(err, ErrNoAnswer) || errors.Is(err, io.EOF) {
		t.Errorf("got %v", err)
	}
}

func TestOddAnswersAreErrors(t *testing.T) {
	ctx := t.Context()
	get := func(s Store) error {
		_, err := s.Get(ctx, "key", 1, 1)
		return err
	}
	list := func(s Store) error {
		_, err := s.List(ctx, "")
		return err
	}
	put := func(s Store) error { return s.Put(ctx, "key", Bytes(nil)) }
	duplicate := func(s Store) error { return s.Copy(ctx, "key", "other") }
	failure := func(code, more string) string { return "<Error><Code>" + code + "</Code>" + more + "</Error>" }
	for _, c := range []struct {
		request      func(Store) error
		status       int
		header, body string
		want         string
	}{
		{get, 404, "", "not found", "404 Not Found, without an error of S3"},
		{get, 200, "", "all of it", "not sent the range"},
		{get, 403, "", failure("SignatureDoesNotMatch", "<Message>"+testSecret+"</Message>"), `"SignatureDoesNotMatch": "[hidden]"`},
		{put, 403, "", failure("AccessDenied", "<Message>"+strings.Repeat("x", 300)+" kms:GenerateDataKey</Message>"), "kms:GenerateDataKey"},
		{put, 403, "", failure("QuotaExceeded", "<Message>10 GiB</Message>"), "10 GiB"},
		{get, 400, "", failure("ExpiredToken", ""), "refuses the request"},
		{get, 403, "", failure("RequestTimeTooSkewed", ""), "clocks"},
		{get, 301, "x-amz-bucket-region: eu-west-1\r\n", failure("PermanentRedirect", ""), `in the region "eu-west-1"`},
		{get, 503, "", failure("SlowDown", "<Message>not "+testSecret+"</Message>"), `"SlowDown": "not [hidden]"`},
		{put, 403, "", failure("QuotaExceeded", ""), "is full"},
		{put, 200, "", "", "not confirmed"},
		{duplicate, 200, "", failure("InternalError", ""), "not confirmed"},
		{list, 200, "Content-Type: text/html\r\n", "<html></html>", "web page"},
		{list, 200, "", "<ListBucketResult><Contents><Key>a</Key></Contents>", "XML"},
	} {
		err := c.request(withKeys(t, answer(c.status, c.header, c.body)))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), testSecret) || errors.Is(err, ErrNotFound) {
			t.Errorf("%d %s gives %v, want %q", c.status, c.body, err, c.want)
		}
	}
}

func TestAProfileCountsOnlyWithRole(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	if err := os.WriteFile(file, []byte("[tests]\naws_access_key_id=profile\naws_secret_access_key=s\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{ // a profile with a name ends the search
		"AWS_PROFILE": "tests", "AWS_SHARED_CREDENTIALS_FILE": file, "AWS_CONFIG_FILE": file, "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	for _, c := range []struct {
		options   Options
		variables string
		want      string
	}{
		{Options{}, "", "there are no keys"},
		{Options{Role: true}, "", "Credential=profile/"},
		{Options{}, "variable", "Credential=variable/"},
		{Options{AccessKey: "setting", SecretKey: "s", Role: true}, "variable", "Credential=setting/"},
		{Options{AccessKey: "setting", Role: true}, "variable", "lacks its id or its secret"},
	} {
		t.Setenv("AWS_ACCESS_KEY_ID", c.variables)
		t.Setenv("AWS_SECRET_ACCESS_KEY", c.variables)
		s, err := scripted(t, c.options, func(req *http.Request, conn net.Conn) {
			answer(http.StatusOK, "", req.Header.Get("Authorization"))(req, conn)
		})
		var signature []byte
		if err == nil {
			signature, err = ReadAll(t.Context(), s, "key", 1000)
		}
		if got := fmt.Sprint(string(signature), err); !strings.Contains(got, c.want) {
			t.Errorf("%+v gives %s, want %s", c, got, c.want)
		}
	}
}

// hostNoter is a transport that dials nothing.
type hostNoter struct{ host string }

func (n *hostNoter) RoundTrip(req *http.Request) (*http.Response, error) {
	n.host = req.URL.Host
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody, Request: req}, nil
}

func TestRequestsGoOnlyToTheHostOfTheURL(t *testing.T) {
	const west = "s3://logs?region=eu-west-1"
	for text, want := range map[string]string{
		west:                           "logs.s3.eu-west-1.amazonaws.com",
		"s3://logs?region=us-east-1":   "logs.s3.us-east-1.amazonaws.com",
		"s3://logs?region=cn-north-1":  "logs.s3.cn-north-1.amazonaws.com.cn",
		"s3://a.logs?region=eu-west-1": "s3.eu-west-1.amazonaws.com",

		west + "&endpoint=https://s3.eu-west-1.amazonaws.com":           "logs.s3.eu-west-1.amazonaws.com",
		west + "&endpoint=https://s3.dualstack.eu-west-1.amazonaws.com": "logs.s3.dualstack.eu-west-1.amazonaws.com",
		west + "&endpoint=https://store.example:443":                    "store.example",
		west + "&endpoint=http://[::1]:9000":                            "[::1]:9000",

		west + "&addressing=path":                                   "s3.eu-west-1.amazonaws.com",
		west + "&endpoint=https://store.example&addressing=virtual": "logs.store.example",

		"s3://logs?region=eu-wset-1":                            "",
		"s3://logs?endpoint=https://s3.eu-west-1.amazonaws.com": "",
	} {
		at, err := parseURL(text)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Test(t, func(t *testing.T) { // the library pauses after a failure
			var sent hostNoter
			s, err := openS3(at, Options{AccessKey: "id", SecretKey: testSecret}, &sent)
			if err == nil {
				err = s.Delete(t.Context(), "key")
			}
			if sent.host != want || (err == nil) != (want != "") || err != nil && !strings.Contains(err.Error(), "nothing was sent") {
				t.Errorf("%s leads to %q and %v, want %q", text, sent.host, err, want)
			}
		})
	}
}

func TestWritesAndCopiesAskForTheEncryptionOfTheURL(t *testing.T) {
	const arn = "arn:aws:kms:eu-west-1:111122223333:key/1234abcd"
	for options, want := range map[string]string{
		"":                               " ",
		"&sse=AES256":                    "AES256 ",
		"&sse=aws:kms":                   "aws:kms ",
		"&sse=aws:kms&kms-key-id=" + arn: "aws:kms " + arn,
	} {
		store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			got := req.Header.Get("X-Amz-Server-Side-Encryption") + " " + req.Header.Get("X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id")
			signed := strings.Contains(req.Header.Get("Authorization"), "x-amz-server-side-encryption")
			if req.Method == http.MethodPut && (got != want || signed != (options != "")) || req.Method != http.MethodPut && got != " " {
				t.Errorf("with %q, %s %s has %q, signed: %v", options, req.Method, req.URL, got, signed)
			}
			w.Header().Set("ETag", `"1"`)
			w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
			io.WriteString(w, "<CopyObjectResult><ETag>1</ETag></CopyObjectResult>")
		}))
		s, err := Open(Options{URL: "s3://logs?endpoint=" + store.URL + options, AccessKey: "id", SecretKey: testSecret})
		if err == nil {
			_, err = ReadAll(t.Context(), s, "key", 1000)
			err = errors.Join(err, s.Put(t.Context(), "key", Bytes([]byte("text"))), s.Copy(t.Context(), "key", "other"))
		}
		store.Close()
		if err != nil {
			t.Errorf("with %q: %v", options, err)
		}
	}
}

func TestAVersionIDShowsThatDeletedObjectsAreKept(t *testing.T) {
	for id, want := range map[string]bool{"": false, "null": false, "3HL4kqtJ": true} {
		synctest.Test(t, func(t *testing.T) {
			s := withKeys(t, answer(http.StatusOK, "ETag: \"1\"\r\nX-Amz-Version-Id: "+id+"\r\n", ""))
			if err := s.Put(t.Context(), "key", SelfChecked([]byte("text"))); err != nil || KeepsVersions(s) != want {
				t.Errorf("with the version %q, it keeps versions: %v, %v", id, KeepsVersions(s), err)
			}
		})
	}
}
