package registrytest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/tidemarktest"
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

// Start starts a node in the test's process, and returns the URL of its schema registry. The schemas
// are imported in this order, with their ids and versions.
func Start(t testing.TB, schemas ...sr.SubjectSchema) string {
	t.Helper()
	url := tidemarktest.Start(t, tidemarktest.Options{SchemaRegistry: true}).SchemaRegistryURL()
	cl := testkit.RegistryClient(t, url)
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

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
