package console

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/mock"
	"github.com/tidemark-io/tidemark/internal/testkit/registrytest"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// desk is a console with all that it can be given, for a cluster of three nodes.
type desk struct {
	*scene
	*tab
	t       *testing.T
	cluster *testkit.Cluster
	worker  *mock.Worker
	changes string
}

func TestMessagesAndWhatRunsInACluster(t *testing.T) {
	b := startBrowser(t)
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		c := testkit.Start(t, rig.Spec{System: system, Nodes: rig.Combined(3), Settings: []string{"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"}})
		d := desk{scene: newScene(t, c.Bootstrap()), cluster: c, worker: mock.Connect(t), changes: t.TempDir()}
		d.orders(0, 40)
		d.commit("billing", 0)
		page := b.openTrusting(t, startConsole(t, c.Bootstrap(), "--allow-changes", "--schema-registry", registrytest.Start(t, registrytest.ShopSchemas()...),
			"--connect", d.worker.URL, "--changes", d.changes, "--mask", "sales:value.card"))
		t.Cleanup(func() { page.call("Page.navigate", map[string]any{"url": "about:blank"}, nil) }) // before the console ends
		for _, test := range []struct {
			name string
			run  func(desk)
		}{
			{"filter, download and import", desk.exportAndImport}, {"write, send again and edit", desk.writeAndSendAgain}, {"schemas", desk.schemas},
			{"links and actions of schemas", desk.schemaActions}, {"live", desk.live},
			{"transactions", desk.transactions}, {"connectors", desk.connectors}, {"changes and moves", desk.changesAndMoves},
		} {
			t.Run(test.name, func(t *testing.T) {
				d.t, d.tab = t, new(*page)
				d.tab.t = t
				test.run(d)
			})
		}
	})
	b.noErrors("status of 400", "status of 404") // a form with a fault, and a topic that is newer than the snapshot
}

// check waits for texts, and checks the page in light on a wide screen, and in dark on a phone.
func (d desk) check(name string, texts ...string) {
	d.t.Helper()
	d.shows(texts...)
	onPhone := []string{"target-size"}
	if testkit.Soak() { // the slowest rule, and other tests check the dark colours
		onPhone = append(onPhone, "color-contrast")
	}
	for _, screen := range []struct {
		scheme string
		width  int
		rules  []string
	}{{"dark", 390, onPhone}, {"light", 1280, nil}} {
		d.scheme(screen.scheme)
		d.size(screen.width, 900)
		d.accessible(screen.rules...)
		if *pictures != "" {
			d.must(os.WriteFile(filepath.Join(*pictures, fmt.Sprintf("%s-%d.png", name, screen.width)), d.picture(true), 0o644))
		}
	}
}

func (d desk) createTopic(name string, partitions int32) {
	d.t.Helper()
	_, err := d.cluster.Admin().CreateTopic(d.t.Context(), partitions, 1, nil, name)
	d.must(err)
	d.awaits("/topic?name="+name, "The topic is empty")
}

func (d desk) exportAndImport() {
	d.createTopic("orders-copy", partitions)
	d.visit("/topic?name=orders", "customer")
	d.click(".filters summary")
	d.fill("#field", "total>=35 && items.count>1")
	d.fill("#header", "source=shop")
	d.click("form.finder button:not([type=button])")
	d.check("filter", "40 records scanned, 8 found")

	dir := d.t.TempDir()
	d.must(d.b.call("", "Browser.setDownloadBehavior", map[string]any{"behavior": "allow", "downloadPath": dir}, nil))
	for link, want := range map[string]struct {
		name  string
		lines int
	}{"#export": {"orders.jsonl", 8}, "#csv": {"orders.csv", 9}} {
		d.click(link)
		testkit.Await(d.t, want.name, func(context.Context) error {
			text, err := os.ReadFile(filepath.Join(dir, want.name))
			if n := strings.Count(string(text), "\n"); err == nil && n != want.lines {
				err = fmt.Errorf("it has %d lines", n)
			}
			return err
		})
	}

	d.visit("/write?name=orders-copy", "Import an export")
	var input struct{ Result struct{ ObjectID string } }
	d.call("Runtime.evaluate", map[string]any{"expression": `document.querySelector("#file")`}, &input)
	d.call("DOM.setFileInputFiles", map[string]any{"objectId": input.Result.ObjectID, "files": []string{filepath.Join(dir, "orders.jsonl")}}, nil)
	d.click("#import button")
	d.check("import", "Import orders.jsonl into orders-copy", "8 records", "No group reads this topic")
	d.confirm()
	d.check("written", "8 records written")
	d.awaits("/topic?name=orders-copy&field=order=1039", "8 records scanned, 1 found")
}

func (d desk) writeAndSendAgain() {
	d.visit("/topic?name=orders", "customer")
	d.click("#write")
	d.shows("Produce to orders")
	d.fill("#key", "zoë")
	d.fill("#value", "first line\nsecond line")
	d.fill("#headers", "source=console\nbroken")
	d.click("#message button")
	d.check("write", `"broken" is not NAME=VALUE`)
	d.fill("#headers", "source=console")
	d.click("#message button")
	d.check("write-preview", "1 record", "1 group would get that as new: billing", "source=console")
	d.confirm()
	d.shows("1 record written")
	d.click(".lead a")
	d.check("message", "first line\nsecond line", "22 bytes", "zoë")
	d.click("form.change button")
	d.shows("again", "1 record")
	d.confirm()
	d.shows("1 record written")
	d.click(".lead a")
	d.shows("Resend")
	d.click("#edit")
	d.shows("Produce to orders")
	d.fill("#value", "mended")
	d.click("#message button")
	d.shows("1 record", "mended")
	d.confirm()
	d.shows("1 record written")
	d.visit("/topic?name=orders&key=zoë&header=source=console", "3 found", "mended")
}

func (d desk) schemas() {
	d.visit("/schemas")
	d.check("schemas", "sales-value", "Protobuf", "JSON Schema")
	d.click("a[href*=sales-value]")
	d.check("schema", "Version 1", "BACKWARD", `"city"`)
	d.click("a[href*=against]")
	d.check("schema-difference", "Compare with version 1", `"city"`)
	d.click("#new-version")
	d.check("schema-form", "Register a schema")
	d.click("#register button")
	d.shows("already registered, as version 2")

	d.createTopic("sales", 1)
	d.click("#write")
	d.shows("Produce to sales")
	d.fill("#value", `{"id":7,"card":"4111"}`)
	d.fill("#value_as", "schema")
	d.click("#message button")
	d.shows("Write a record to sales", `"card":"***"`)
	d.confirm()
	d.shows("1 record written")
	d.visit("/topic?name=sales&field=id=7", `{"id":7,"card":"***","city":""}`, "Masked data is not searched")
}

// schemaActions follows the links from a record to its schema and back to the topic, and changes the subject.
func (d desk) schemaActions() {
	d.createTopic("tickets", 1)
	d.visit("/schemas/new", "Register a schema")
	d.fill("#subject", "tickets-value")
	d.fill("#schema", `{"type":"record","name":"Ticket","fields":[{"name":"seat","type":"int"}]}`)
	d.click("#register button")
	d.shows("first version")
	d.confirm("Level for new versions")
	d.write(&kgo.Record{Topic: "tickets", Value: []byte{0, 0, 0, 0, 5, 24}})
	d.click("#topic")
	d.shows(`{"seat":12}`)
	d.click("#messages summary")
	d.check("record-with-schema", "schema 5")
	d.click("#messages a[href*=schema]")
	d.shows("tickets-value", "Level for new versions")
	d.fill("#level", "FULL")
	d.preview("compatibility", "BACKWARD", "FULL")
	d.confirm("Compatibility\nFULL")
	d.preview("delete", "Soft-delete version 1 of tickets-value")
	d.check("schema-delete")
	d.confirm("sales-value")
	d.visit("/schema?name=tickets-value", "version not found")
}

func (d desk) transactions() {
	d.visit("/transactions", "No open transactions.")
	producer := testkit.ClientOf(d.t, d.bootstrap, kgo.TransactionalID("ledger-1"), kgo.TransactionTimeout(10*time.Minute))
	d.must(producer.BeginTransaction())
	d.must(producer.ProduceSync(d.t.Context(), &kgo.Record{Topic: "audit-log"}, &kgo.Record{Topic: "audit-log"}).FirstErr())
	d.check("transactions", "ledger-1 in audit-log/0, from offset 0", "blocks 2")
	d.click(".people button")
	d.check("abort", "Abort the transaction of ledger-1", "fenced", "audit-log/0")
	d.fill("#typed", "audit-log")
	d.confirm()
	d.shows("No open transactions.")
	if producer.EndTransaction(d.t.Context(), kgo.TryCommit) == nil {
		d.t.Error("the producer could commit")
	}
}

func (d desk) connectors() {
	d.visit("/connectors")
	d.check("connectors", "1 of 2 tasks running, 1 failed", "stock/feed")
	d.click("tbody a")
	d.shows("Task 1 FAILED")
	d.click("main details summary")
	d.check("connector", "java.sql.SQLException", "WorkerSinkTask.java", "vault.magic")
	var text string
	if d.eval("document.documentElement.outerHTML", &text); strings.Contains(text, mock.Secret) {
		d.t.Error("the page has the secret")
	}
	d.click("button[value=failed]")
	d.check("restart", "Restart archive", "task 1", "twice")
	d.confirm()
	d.shows("2 of 2 tasks running")
	if got := d.worker.Restarts(); !slices.Equal(got, []string{"/connectors/archive/restart?includeTasks=true&onlyFailed=true"}) {
		d.t.Errorf("restarts: %q", got)
	}

	d.base = startConsole(d.t, d.bootstrap, "--allow-changes", "--users-and-acls", "--connect", d.worker.URL) // the other console has a mask
	defer d.call("Page.navigate", map[string]any{"url": "about:blank"}, nil)                                  // before this console ends
	d.visit("/connectors", "archive")
	d.click(`a[href$="/connectors/new"]`)
	d.check("connector-form", "io.example.JdbcSinkConnector")
	d.fill("#definition", `{"name": "ledger", "config": {"connector.class": "JdbcSink", "topics": "payments", "connection.password": "`+mock.Secret+`"}}`)
	d.click("#create button")
	d.check("connector-preview", "Create the connector ledger", "[hidden]")
	d.confirm("ledger", "1 of 1 task running")
	if got := d.worker.Created("ledger")["connection.password"]; got != mock.Secret {
		d.t.Errorf("the worker has the password %q", got)
	}
}

// changesAndMoves moves a partition to a broker that is down, so that the move stays under way.
func (d desk) changesAndMoves() {
	d.write(&kgo.Record{Topic: "audit-log", Value: []byte("something to copy")})
	d.visit("/changes", "No reassignments in progress", "No changes found")
	dir := filepath.Join(d.changes, "keep-longer")
	for _, args := range [][]string{
		{"plan", "retention", "payments", "--set", "retention.ms=172800000", "--why", "the audit needs two days", "--loss", "none", "--watch", "0", "--dir", dir}, {"run", dir, "--yes"},
	} {
		if out, err := exec.Command(testkit.Binary(d.t), append([]string{"change", "-b", d.bootstrap, "--timeout", "1m"}, args...)...).CombinedOutput(); err != nil {
			d.t.Fatalf("%v: %s", err, out)
		}
		d.shows("Retention change for payments: " + map[string]string{"plan": "planned", "run": "at step switch"}[args[0]])
	}

	topics, err := d.cluster.Admin().ListTopics(d.t.Context(), "audit-log")
	d.must(err)
	leader := topics["audit-log"].Partitions[0].Leader
	down := leader%3 + 1
	d.cluster.Nodes[down-1].Stop()
	testkit.Await(d.t, "the move", func(ctx context.Context) error {
		moved, err := d.cluster.Admin().AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"audit-log": {0: {leader, down}}})
		if err == nil {
			err = moved.Error()
		}
		return err
	})
	d.check("changes", "1 partition, with", "audit-log/0 is moving to brokers", fmt.Sprintf("Broker %d is down", down), "the audit needs two days")
}
