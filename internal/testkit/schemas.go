package testkit

import (
	"context"
	"net/http"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

// RegistryClient returns a client of an open schema registry, once that answers.
func RegistryClient(t testing.TB, url string) *sr.Client {
	t.Helper()
	cl, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Timeout: 2 * time.Minute}))
	must(t, err)
	Await(t, "the schema registry", func(ctx context.Context) error {
		_, err := cl.Subjects(ctx)
		return err
	})
	return cl
}

var registryClients = sync.OnceValues(func() (string, error) { return installClients("registry") })

// SchemaClients returns a Python with the libraries of test/clients/registry, and the environment variable with which
// node finds those for JavaScript. It returns false if this machine lacks one of the two.
func SchemaClients(t testing.TB) (python, nodeEnv string, ok bool) {
	t.Helper()
	dir, ok := foreign(t, registryClients, "Python with venv, and Node.js", "Python 3.15 and Node.js 26")
	return filepath.Join(dir, "bin", "python"), "NODE_PATH=" + filepath.Join(dir, "node_modules"), ok
}
