package rehearsal

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// rehearsal is the shop on its way. The functions stop the applications that run at the moment.
type rehearsal struct {
	*shop
	// mirrorRun is the command that keeps running.
	mirrorRun                               *rig.Process
	old, fresh                              *testkit.Cluster
	stopOrders, stopConsumers, stopProfiles func()
}

func TestAShopMovesFromKafkaUnderLoadAndGoesBackAfterItsTombstonesHaveExpired(t *testing.T) {
	python, _, ok := testkit.SchemaClients(t)
	if !ok {
		return
	}
	r := &rehearsal{shop: &shop{operator: newOperator(t), python: python, mailed: map[string]int{}, users: map[string]string{}}}
	r.buildOldCluster()
	r.setUpMirrors()
	r.openShop()
	r.moveHere()
	r.count("the move of two units and four users, without the remedies of its stops,", 10)
	r.expireTombstones()
	r.goBack()
	r.count("the way back, without the remedies of its stops,", 3)
	if len(r.page) > 0 {
		t.Errorf("the page has further commands: %q", r.page)
	}

	r.awaitWork(r.old)
	r.stopOrders()
	r.stopProfiles()
	r.awaitProcessed(r.old)
	r.stopConsumers()
	r.checkLedgers(r.old)
}

// firstSchema is the record with which Confluent's registry stores the first schema of the orders.
var firstSchema = &kgo.Record{
	Topic: "_schemas",
	Key:   []byte(`{"keytype":"SCHEMA","subject":"orders-value","version":1,"magic":1}`),
	Value: []byte(`{"subject":"orders-value","version":1,"id":1,"schemaType":"PROTOBUF","schema":"syntax = \"proto3\";\npackage shop;\n\n` +
		`message Order {\n  string id = 1;\n  map<string, string> tags = 2;\n}\n","deleted":false}`),
}

// buildOldCluster sets up what a team has before it thinks of a move.
func (r *rehearsal) buildOldCluster() {
	r.old = testkit.Start(r.t, secured(rig.Kafka, "mirror", shopUser, billingUser, statsUser, profilesUser))
	r.old.AwaitCoordinator()
	r.old.CreateTopic("orders", 2)
	r.old.CreateTopic("counts", 2)
	r.old.CreateTopic("users", 1, "cleanup.policy=compact")
	r.old.CreateTopic("_schemas", 1, "cleanup.policy=compact")
	r.must(r.old.Root().ProduceSync(r.t.Context(), firstSchema).FirstErr())
	r.old.Grant(slices.Concat(
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTopic, "orders", kadm.OpWrite),
		testkit.ACLs(billingUser, kmsg.ACLResourceTypeTopic, "orders", kadm.OpRead),
		testkit.ACLs(billingUser, kmsg.ACLResourceTypeGroup, "*", kadm.OpRead),
		testkit.ACLs(statsUser, kmsg.ACLResourceTypeTopic, "orders", kadm.OpRead),
		testkit.ACLs(statsUser, kmsg.ACLResourceTypeTopic, "counts", kadm.OpWrite),
		testkit.ACLs(statsUser, kmsg.ACLResourceTypeTopic, "stats-*", kadm.OpAll),
		testkit.ACLs(statsUser, kmsg.ACLResourceTypeTransactionalId, "stats-*", kadm.OpWrite),
		testkit.ACLs(statsUser, kmsg.ACLResourceTypeGroup, "stats", kadm.OpRead),
		testkit.ACLs(profilesUser, kmsg.ACLResourceTypeTopic, "users", kadm.OpWrite),
	)...)
	for _, user := range []string{shopUser, billingUser, statsUser, profilesUser} {
		r.write(user+".properties", r.old.Login(user).Properties()...)
	}
	r.write("old-admin.properties", r.old.Login(testkit.Superuser).Properties()...)
	const asAdmin = " --command-config old-admin.properties"
	r.expect(0, "tidemark config set --group mailers share.auto.offset.reset=earliest share.isolation.level=read_committed"+asAdmin)
	r.expect(0, "tidemark quota set --user shop producer_byte_rate=50000000 --yes"+asAdmin)
	r.setUsers(r.old, []byte("early"), "user0", "user1", "user2", "user3", "user4", "user5")
}

func (r *rehearsal) setUpMirrors() {
	r.write("old.properties", r.old.Login("mirror").Properties()...)
	r.write("sources/old.properties", r.old.Login("mirror").Properties()...)
	spec := secured(rig.Tidemark)
	spec.Registry = true
	spec.Settings = append(spec.Settings, "mirror.sources.dir="+r.path("sources"))
	r.fresh = testkit.Start(r.t, spec)
	r.fresh.AwaitCoordinator()
	r.registry = r.fresh.Rig.Nodes[0].RegistryURL()
	r.write("new.properties", r.fresh.Login(testkit.Superuser).Properties()...)

	r.expect(0, r.next("acl allow mirror"))
	r.expect(0, r.next("context add old"))
	r.mirrorRun = r.start("mirror run", r.shell(r.next("mirror run old"))...)
	r.expect(0, r.next("user import"), "added user profiles")
	r.awaitLogged("_schemas: it has caught up", "copied ALLOW User:shop Write on topic orders")
}

// awaitLogged waits until "mirror run" has logged some patterns.
func (r *rehearsal) awaitLogged(patterns ...string) {
	for _, pattern := range patterns {
		logged := regexp.MustCompile(pattern)
		testkit.Until(r.t, pattern, func() bool { return logged.MatchString(r.mirrorRun.Log()) })
	}
}

// openShop starts all applications on Apache Kafka. That has no registry, so they use the mirror of its topic.
func (r *rehearsal) openShop() {
	r.stopOrders = r.startPython(r.old, shopUser, "produce")
	r.stopProfiles = r.startProfiles(r.old)
	r.startConsumers(r.old)
	r.setUsers(r.old, nil, "user0", "user1")
	r.awaitWork(r.old)
	for _, topic := range []string{"-changelog", "-repartition", "counts", "orders", "users"} {
		r.awaitLogged(topic + ": it has caught up")
	}
	r.awaitLogged("group mailers: share.isolation.level")
}

func (r *rehearsal) startConsumers(c *testkit.Cluster) {
	stops := []func(){r.startStreams(c), r.startPython(c, billingUser, "consume"), r.startMailer(c)}
	r.stopConsumers = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// exitStopped is the exit code of a change that has stopped.
const exitStopped = 2

func (r *rehearsal) moveHere() {
	const (
		waiting  = "producers that come here wait for the switch"
		switched = "this cluster takes writes"
		silent   = "nothing was written late"
	)
	// The new cluster has an authority of its own, so each cut-over stops once.
	verifyCopy := func() {
		first := r.next("change run")
		r.expect(exitStopped, first, "CONNECT: ")
		r.expect(0, first+` --resume "the client files have the new authority"`, waiting)
	}
	r.expect(0, r.next("change plan cutover users"), `users \(profiles\)`)
	verifyCopy()
	r.stopProfiles()
	r.stopProfiles = r.startProfiles(r.fresh)
	r.expect(0, r.next("change run"), switched, silent)

	r.expect(0, r.next("change plan cutover orders"), "counts moves too", "changelog moves too", "repartition moves too")
	verifyCopy()
	r.stopConsumers()
	r.stopOrders()
	r.stopOrders = r.startPython(r.fresh, shopUser, "produce")
	r.watch(r.next("change run"), switched, func() { r.startConsumers(r.fresh) }, silent)
	r.stopOrders()
	r.stopOrders = r.startPython(r.fresh, shopUser, "produce-with-new-schema")
	r.awaitWork(r.fresh)
}

// deletedHere are the users whose tombstones never reach the old cluster.
var deletedHere = []string{"user2", "user3", "user4"}

// expireTombstones deletes users, and lets a day pass for the compacted topic while nobody runs "mirror back". It also
// waits until Kafka Streams has deleted records of its repartition topic that have not gone back.
func (r *rehearsal) expireTombstones() {
	r.setUsers(r.fresh, nil, deletedHere...)
	r.expect(0, "tidemark config set --topic users delete.retention.ms=1 segment.ms=1000 min.cleanable.dirty.ratio=0.01")
	testkit.Until(r.t, "the end of the tombstones", func() bool {
		return !slices.ContainsFunc(r.committed(r.fresh, "users"), func(user *kgo.Record) bool { return user.Value == nil })
	})
	r.expect(0, "tidemark config set --topic users delete.retention.ms=86400000")
	const repartition = "stats-bycustomer-repartition"
	testkit.Until(r.t, "the purge of "+repartition, func() bool {
		starts, err := r.fresh.Admin().ListStartOffsets(r.t.Context(), repartition)
		ends, unlisted := r.old.Admin().ListEndOffsets(r.t.Context(), repartition)
		return err == nil && unlisted == nil && starts[repartition][0].Offset > ends[repartition][0].Offset
	})
}

// goBack meets two stops, because nobody has run "mirror back", and because Kafka Streams has written in transactions.
func (r *rehearsal) goBack() {
	r.expect(0, r.next("change plan rollback"), "Kafka Streams uses these topics")
	first := r.next("change run")
	r.deleteAgain(r.expect(exitStopped, first, fmt.Sprintf("DELETES MISSING: .* %d keys", len(deletedHere))))
	r.expect(0, first+` --resume "the keys are deleted again"`)

	r.stopProfiles()
	r.stopConsumers()
	sent := len(r.ledger("sent"))
	testkit.Until(r.t, "orders that only the old cluster will process", func() bool { return len(r.ledger("sent")) >= sent+20 })
	r.stopOrders()
	rest := r.next("change run")
	r.expect(exitStopped, rest, "STREAMS STATE")
	r.must(os.RemoveAll(r.path("state/stats")))
	r.watch(r.documented(rest+` --resume "the state is wiped"`), "old takes writes", func() {
		r.stopProfiles = r.startProfiles(r.old)
		r.stopOrders = r.startPython(r.old, shopUser, "produce")
		r.startConsumers(r.old)
	}, "nothing was written late")
}

// deleteAgain reads the keys at the offsets that the stop DELETES MISSING has named, and deletes them here.
func (r *rehearsal) deleteAgain(stop string) {
	const exampleOffset = 42
	read := r.documented(fmt.Sprintf(`tidemark consume users --partition 0 --from %d --count 1 --layout '%%k\n' --context old`, exampleOffset))
	for _, offset := range strings.Fields(regexp.MustCompile(`offsets \[([\d ]+)\]`).FindStringSubmatch(stop)[1]) {
		key := r.expect(0, strings.Replace(read, strconv.Itoa(exampleOffset), offset, 1)+" 2>/dev/null")
		r.setUsers(r.fresh, nil, strings.TrimSpace(key))
	}
}
