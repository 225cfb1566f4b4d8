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

// ShopSchemas returns schemas of all three types, with the ids 1 to 4.
func ShopSchemas() []sr.SubjectSchema {
	const (
		order = `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"},` +
			`{"name":"card","type":["null","string"],"default":null}`
		till = `syntax = "proto3";
package shop;
message Till { int32 number = 1; }
message Payment { string card_number = 1; int64 cents = 2; }`
		shop = `{"type":"object","required":["shop"],"properties":{"shop":{"type":"integer"}}}`
	)
	return []sr.SubjectSchema{
		{Subject: "sales-value", Version: 1, ID: 1, Schema: sr.Schema{Schema: order + `]}`}},
		{Subject: "sales-value", Version: 2, ID: 2, Schema: sr.Schema{Schema: order + `,{"name":"city","type":"string","default":""}]}`}},
		{Subject: "till", Version: 1, ID: 3, Schema: sr.Schema{Type: sr.TypeProtobuf, Schema: till}},
		{Subject: "sales-key", Version: 1, ID: 4, Schema: sr.Schema{Type: sr.TypeJSON, Schema: shop}},
	}
}

// StartRegistry starts a node of its own for a schema registry, and returns the registry's URL once it answers. The
// schemas are imported in this order, with their ids and versions.
func StartRegistry(t testing.TB, schemas ...sr.SubjectSchema) string {
	t.Helper()
	_, url := StartServerWithRegistry(t, "")
	cl := RegistryClient(t, url)
	if len(schemas) == 0 {
		return url
	}
	must(t, cl.SetMode(t.Context(), sr.ModeImport)[0].Err)
	for _, s := range schemas {
		_, err := cl.RegisterSchema(t.Context(), s.Subject, s.Schema, s.ID, s.Version)
		must(t, err)
	}
	must(t, cl.SetMode(t.Context(), sr.ModeReadWrite)[0].Err)
	return url
}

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
	dir, ok := foreign(t, registryClients, "Python with venv, and Node.js", "python3 python3-venv nodejs npm")
	return filepath.Join(dir, "bin", "python"), "NODE_PATH=" + filepath.Join(dir, "node_modules"), ok
}
