package push

import (
	"context"
	"crypto/sha256"
	"database/sql"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

func example(name string) string { return filepath.Join(testkit.Root(), "examples", "push", name) }

func TestPythonAppliesEachEffectOnce(t *testing.T) {
	t.Parallel()
	testkit.NeedProgram(t, "python3", "python3")
	for name, overHTTP := range map[string]bool{"program": false, "endpoint": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			onEach(t, nil, func(t *testing.T, broker *testkit.Cluster) {
				killEachInTurn(t, broker, []string{"python3", example("shop.py")}, []string{"python3", example("billing.py")}, overHTTP)
			})
		})
	}
}

func TestJavaAppliesEachEffectOnce(t *testing.T) {
	t.Parallel()
	testkit.NeedJava(t)
	testkit.NeedProgram(t, "javac", "JDK 25")
	classes := t.TempDir()
	mustRun(t, "javac", "-J-XX:TieredStopAtLevel=1", "-d", classes, example("Shop.java"), example("Billing.java"))
	// The driver unpacks a library, which a killed process leaves behind.
	java := slices.Concat([]string{"java", "-Djava.io.tmpdir=" + classes, "-cp", classes + ":" + driver(t) + "/*"}, strings.Fields(testkit.ToolOpts))
	onEach(t, nil, func(t *testing.T, broker *testkit.Cluster) {
		killEachInTurn(t, broker, slices.Concat(java, []string{"Shop"}), slices.Concat(java, []string{"Billing"}), true)
	})
}

func mustRun(t *testing.T, argv ...string) {
	t.Helper()
	if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", argv, err, out)
	}
}

// driver returns a directory with the jars of the example's pom.xml. It stays in the user's cache.
func driver(t *testing.T) string {
	pom, err := os.ReadFile(example("pom.xml"))
	must(t, err)
	cache, err := os.UserCacheDir()
	must(t, err)
	dir := filepath.Join(cache, "tidemark-clients", fmt.Sprintf("jdbc-%.6x", sha256.Sum256(pom)))
	if _, err := os.Stat(dir); err != nil {
		part := fmt.Sprint(dir, ".part", os.Getpid())
		defer os.RemoveAll(part)
		mustRun(t, "mvn", "-q", "-B", "-f", example("pom.xml"), "dependency:copy-dependencies", "-DoutputDirectory="+part)
		os.Rename(part, dir) // it fails if another run was faster
	}
	return dir
}

func openSQLite(t *testing.T, path string) *sql.DB {
	db, err := effect.OpenSQLite(path)
	must(t, err)
	t.Cleanup(func() { db.Close() })
	return db
}

// number returns 0 while the table does not exist.
func number(db *sql.DB, query string) (n int64) {
	db.QueryRow(query).Scan(&n)
	return n
}

// killEachInTurn kills every process while orders come in, and then compares orders and invoices.
func killEachInTurn(t *testing.T, broker *testkit.Cluster, shopArgv, billingArgv []string, overHTTP bool) {
	cl, tm := testkit.ClientOf(t, broker.Bootstrap()), toolOf(t, "-b", broker.Bootstrap())
	testkit.CreateTopic(t, cl, "orders", 3)
	shopFile, billingFile := filepath.Join(t.TempDir(), "shop.db"), filepath.Join(t.TempDir(), "billing.db")
	tm.run(0, "is ready", "outbox", "init", "sqlite:"+shopFile)
	tm.run(0, "is ready", "outbox", "init", "sqlite:"+billingFile, "--inbox")
	orders, invoices := openSQLite(t, shopFile), openSQLite(t, billingFile)
	shop := serve(t, slices.Concat(shopArgv, []string{shopFile})...)
	publisher := tm.serve("outbox", "run", "sqlite:"+shopFile, "--lease", "3s")
	to, killBilling := startBilling(t, slices.Concat(billingArgv, []string{billingFile}), overHTTP)
	push := tm.serve(append([]string{"push", "orders", "--group", "billing", "--instance-id", "one", "--max-backoff", "300ms", "--concurrency", "4"}, to...)...)
	// An order that was taken after a kill has passed through all processes again.
	flows := func() {
		newest := number(orders, "SELECT max(id) FROM orders")
		testkit.Until(t, "new invoices", func() bool { return number(invoices, "SELECT max(order_id) FROM invoices") > newest+10 })
	}
	for _, kill := range []func(){killBilling, push.restart, func() { broker.Kill(1); broker.Up(1) }, publisher.restart, shop.restart} {
		flows()
		kill()
	}
	flows()
	shop.Kill()
	tm.await(0, "0 pending, 0 sending", "outbox", "status", "sqlite:"+shopFile)
	// Whether a kill repeats a record is chance. This one is repeated for sure.
	must(t, cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("no order")}, &kgo.Record{
		Topic: "orders", Value: []byte(`{"order": 1, "cents": 100}`), Headers: []kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: []byte("order-1")}},
	}).FirstErr())
	testkit.Await(t, "the commit of all records", func(ctx context.Context) error {
		ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, "orders")
		left := -committed(t, cl)
		ends.Each(func(o kadm.ListedOffset) { left += o.Offset })
		if err != nil || ends.Error() != nil || left != 0 {
			return fmt.Errorf("%d records are left: %v, %v", left, err, ends.Error())
		}
		return nil
	})
	// The repeated record has no row in the inbox.
	tm.await(0, `"IDLE"`, "lines", "billing", "--once", "--format", "json", "--effects", "sqlite:"+billingFile, "--effects", "topic:orders.quarantine")
	want, got := column(t, orders, "SELECT id || ':' || cents FROM orders ORDER BY id"), column(t, invoices, "SELECT order_id || ':' || cents FROM invoices ORDER BY order_id")
	if !slices.Equal(want, got) {
		t.Errorf("%d orders, %d invoices:\n%v\n%v", len(want), len(got), want, got)
	}
	byCustomer := "SELECT order_id FROM invoices i JOIN shop.orders o ON o.id = i.order_id ORDER BY customer, "
	invoices.SetMaxOpenConns(1)
	_, err := invoices.Exec("ATTACH DATABASE $1 AS shop", shopFile)
	must(t, err)
	if taken, billed := column(t, invoices, byCustomer+"o.id"), column(t, invoices, byCustomer+"i.rowid"); !slices.Equal(taken, billed) {
		t.Errorf("the orders of a customer were billed out of order: %v", billed)
	}
	if code := push.Terminate(); code != 0 || strings.Count(push.Log(), "msg=quarantined") != 1 {
		t.Errorf("exit code %d; want 0, and only the record that is no order in quarantine", code)
	}
}

func (s *service) restart() {
	s.Kill()
	s.start()
}

// startBilling returns the flags with which push reaches billing, and how to kill that.
func startBilling(t *testing.T, argv []string, overHTTP bool) (flags []string, kill func()) {
	if overHTTP {
		port := fmt.Sprint(testkit.FreePort(t))
		return []string{"--to", "http://127.0.0.1:" + port}, serve(t, append(argv, port)...).restart
	}
	pidFile := filepath.Join(t.TempDir(), "pid")
	return []string{"--exec", fmt.Sprintf("echo $$ > '%s'; exec '%s'", pidFile, strings.Join(argv, "' '"))},
		func() { mustRun(t, "sh", "-c", `kill -9 "$(cat "$0")"`, pidFile) }
}

func column(t *testing.T, db *sql.DB, query string) (all []string) {
	t.Helper()
	rows, err := db.Query(query)
	must(t, err)
	defer rows.Close()
	for rows.Next() {
		var text string
		must(t, rows.Scan(&text))
		all = append(all, text)
	}
	must(t, rows.Err())
	return all
}
