package packaging

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const rootCertificates = "/etc/ssl/certs/ca-certificates.crt"

// TestImageServesVerifiesAndStops starts each target as "docker run --read-only" without arguments does.
func TestImageServesVerifiesAndStops(t *testing.T) {
	t.Parallel()
	for name, target := range map[string]string{"default": "", "compat": "compat"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			keys := []string{"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret", "AWS_EC2_METADATA_DISABLED=true"}
			c := startContainer(t, buildImage(t, target), runOptions{env: keys})
			c.until("the start", func() bool {
				_, err := c.exec("/tidemark", "topic", "list")
				return err == nil
			})
			checkRecords(c, "localhost:9092", 9092)
			checkRootCertificates(c)
			c.stop()
		})
	}
}

// checkRecords writes a record in a transaction and reads it in a group, from outside the container.
func checkRecords(c *container, published string, port int) {
	t := c.t
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(published), kgo.Dialer(c.publish(published, port)), kgo.TransactionalID("writer"),
		kgo.ConsumerGroup("readers"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	must(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "orders")
	must(t, err)
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("first")}).FirstErr())
	must(t, client.EndTransaction(ctx, kgo.TryCommit))
	client.AddConsumeTopics("orders")
	fetches := client.PollRecords(ctx, 1)
	must(t, fetches.Err())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != "first" {
		t.Fatalf("the group has read %v", records)
	}
}

// checkRootCertificates lets the image list a bucket over TLS. No public authority signs for a test, so the test's
// authority is added to the image's file. That file must be there already, with the builder's certificates.
func checkRootCertificates(c *container) {
	t := c.t
	t.Helper()
	public, err := os.ReadFile(c.path(rootCertificates))
	must(t, err)
	if count := strings.Count(string(public), "BEGIN CERTIFICATE"); count < 50 {
		t.Errorf("the image has %d root certificates", count)
	}
	authority := testkit.NewCA(t)
	url, requests := startStore(c, authority)
	list := func() (string, error) { return c.exec("/tidemark", "remote", "list", url) }

	if out, err := list(); err == nil || !strings.Contains(out, "unknown authority") || requests.Load() > 0 {
		t.Fatalf("a store of an unknown authority got %d requests: %v\n%s", requests.Load(), err, out)
	}
	c.copyIn(rootCertificates, append(public, authority.PEM()...), 0o644)
	if out, err := list(); err != nil || requests.Load() == 0 {
		t.Fatalf("a store whose authority is in %s got %d requests: %v\n%s", rootCertificates, requests.Load(), err, out)
	}
	// The manual says how to add an authority.
	c.copyIn(rootCertificates, public, 0o644)
	c.copyIn("/etc/ssl/certs/ours.pem", authority.PEM(), 0o644)
	if out, err := list(); err != nil {
		t.Fatalf("an authority in a file of its own is not trusted: %v\n%s", err, out)
	}
}

// startStore serves an empty bucket on the container's loopback interface.
func startStore(c *container, authority *testkit.CA) (url string, requests *atomic.Int32) {
	requests = new(atomic.Int32)
	store := &httptest.Server{
		TLS: &tls.Config{Certificates: []tls.Certificate{authority.Issue(testkit.Leaf{Hosts: []string{"127.0.0.1"}}).TLS()}},
		Config: &http.Server{
			ErrorLog: log.New(io.Discard, "", 0), // a refused handshake is part of the test
			Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				w.Header().Set("Content-Type", "application/xml")
				_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
			}),
		},
	}
	must(c.t, c.inNetwork(func() (err error) {
		store.Listener, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}))
	store.StartTLS()
	c.t.Cleanup(store.Close)
	return "s3://logs?endpoint=" + store.URL, requests
}
