package cli

import (
	"bytes"
	"testing"
	"time"

	"github.com/tidemark-io/tidemark/internal/cli/app"
	"github.com/tidemark-io/tidemark/internal/cli/consume"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/tidemarktest"
)

func TestTheCommandsFindTheRegistryOfTheirCluster(t *testing.T) {
	s := shell{t, tidemarktest.Start(t, tidemarktest.Options{SchemaRegistry: true}).BootstrapServers()}
	s.run(0, nil, "topic create orders")
	s.says(0, "", "schema register orders-value --yes "+orderSchema(t, ""), "registered")
	s.says(0, "", "schema list", "orders-value")
	s.says(1, "", "schema list --schema-registry none", "no schema registry")
	s.says(0, `{"id":7}`, "produce orders --value-schema topic")

	// A script gets the stored bytes unless it asks for more.
	s.prints("consume orders -e", "\x00\x00\x00\x00\x01\x0e\n")
	s.prints("consume orders -e --schema-registry auto", `{"id":7}`+"\n")
	var screen bytes.Buffer
	cmd := consume.Command(&app.App{Out: &screen, Err: &screen, Terminal: true, Bootstrap: []string{s.bootstrap}, Timeout: time.Minute})
	cmd.SetArgs([]string{"orders", "-e"})
	if err := cmd.ExecuteContext(t.Context()); err != nil || screen.String() != `{"id":7}`+"\n" {
		t.Errorf("a terminal shows %q: %v", &screen, err)
	}
	sent := testkit.WriteFile(t, "sent.jsonl", []byte(`{"id":7,"partition":0,"offset":0}`+"\n"))
	s.says(0, "", "reconcile orders --id json:id --sent "+sent)
}
