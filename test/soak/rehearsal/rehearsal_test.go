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
	r.expireTombstones()
	r.goBack()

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
	r.old = testkit.Start(r.t, secured(rig.Kafka, "mirror", shopUser))
	r.old.AwaitCoordinator()
	r.old.CreateTopic("orders", 2)
	r.old.CreateTopic("counts", 2)
	r.old.CreateTopic("users", 1, "cleanup.policy=compact")
	r.old.CreateTopic("_schemas", 1, "cleanup.policy=compact")
	r.must(r.old.Root().ProduceSync(r.t.Context(), firstSchema).FirstErr())
	r.old.Grant(slices.Concat(
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTopic, "orders", kadm.OpRead, kadm.OpWrite),
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTopic, "counts", kadm.OpWrite),
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTopic, "users", kadm.OpWrite),
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTopic, "stats-*", kadm.OpAll),
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeTransactionalId, "stats-*", kadm.OpWrite),
		testkit.ACLs(shopUser, kmsg.ACLResourceTypeGroup, "*", kadm.OpRead),
	)...)
	r.write("contexts/old-admin.properties", r.old.Login(testkit.Superuser).Properties()...)
	r.expect(0, "tidemark config set --group mailers share.auto.offset.reset=earliest share.isolation.level=read_committed --context old-admin")
	r.expect(0, "tidemark quota set --user shop producer_byte_rate=50000000 --yes --context old-admin")
	r.setUsers(r.old, []byte("early"), "user0", "user1", "user2", "user3", "user4", "user5")
}

func (r *rehearsal) setUpMirrors() {
	r.expect(0, r.documented("tidemark acl allow mirror --operation Read,Describe,DescribeConfigs --topic '*' --context old-admin"))
	r.expect(0, r.documented("tidemark acl allow mirror --operation Describe,DescribeConfigs --group '*' --cluster --context old-admin"))
	r.write("old.properties", r.old.Login("mirror").Properties()...)
	r.write("sources/old.properties", r.old.Login("mirror").Properties()...)
	spec := secured(rig.Tidemark)
	spec.Registry = true
	spec.Settings = append(spec.Settings, "mirror.sources.dir="+r.path("sources"))
	r.fresh = testkit.Start(r.t, spec)
	r.fresh.AwaitCoordinator()
	r.registry = r.fresh.Rig.Nodes[0].RegistryURL()
	r.write("contexts/new.properties", r.fresh.Login(testkit.Superuser).Properties()...)

	r.expect(0, r.documented("tidemark context add old --command-config old.properties"))
	r.expect(0, r.documented("tidemark mirror check old --topics '.*'"), "lacks .* ACLs", "lacks 2 users", "quota set --user shop")
	r.start("mirror run", r.shell(r.documented("tidemark mirror run old --topics '.*'"))...)
	r.write("shop.password", testkit.PasswordOf(shopUser))
	r.expect(0, r.documented("tidemark user add shop --password-file shop.password"))
	r.expect(0, r.documented("tidemark acl list --as-file --context old > acls.txt"))
	r.expect(0, r.documented("tidemark acl apply acls.txt"))
	r.until("^_schemas +old +following", r.documented("tidemark mirror status old"))
}

// openShop starts all applications on Apache Kafka. That has no registry, so they use the mirror of its topic.
func (r *rehearsal) openShop() {
	r.stopOrders = r.startPython(r.old, "produce")
	r.stopProfiles = r.startProfiles(r.old)
	r.startConsumers(r.old)
	r.setUsers(r.old, nil, "user0", "user1")
	r.awaitWork(r.old)
	for _, topic := range []string{"stats-.*-changelog", "stats-.*-repartition", "counts", "orders", "users"} {
		r.until("^"+topic+" +old +following", "tidemark mirror status old")
	}
	r.expect(0, r.documented("tidemark mirror verify old"))
}

func (r *rehearsal) startConsumers(c *testkit.Cluster) {
	stops := []func(){r.startStreams(c), r.startPython(c, "consume"), r.startMailer(c)}
	r.stopConsumers = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// The commands of a cut-over and of a rollback, as the manual has them for the topic orders.
const (
	planCutover    = `tidemark change plan cutover orders --mirror old --fence --quiet 5s --why "we leave the old cluster" --loss none`
	stepCutover    = "tidemark change run change-cutover-orders"
	switchCutover  = "tidemark change run change-cutover-orders --until reconcile"
	resumeCutover  = `tidemark change run change-cutover-orders --resume "the quota is copied"`
	planRollback   = `tidemark change plan rollback orders --quiet 5s --why "billing is too slow" --loss none`
	stepRollback   = "tidemark change run change-rollback-orders"
	switchRollback = "tidemark change run change-rollback-orders --until reconcile"
	wipedRollback  = `tidemark change run change-rollback-orders --until reconcile --resume "the state is wiped"`
	// briefWatch saves a minute in the last step of each change.
	briefWatch = " --watch 2s"
)

const exitStopped = 2

func (r *rehearsal) moveHere() {
	r.expect(0, r.documented("tidemark acl allow mirror --operation Write,AlterConfigs --topic '*' --context old-admin"))
	r.expect(0, r.documented("tidemark acl allow mirror --operation Read --group '*' --context old-admin"))
	r.expect(0, r.documented("tidemark acl allow mirror --operation Alter --cluster --context old-admin"))

	r.expect(0, r.about("orders", planCutover)+briefWatch, "counts moves too", "changelog moves too", "repartition moves too")
	stop := r.expect(exitStopped, r.about("orders", stepCutover), "SETTINGS: share group mailers", "QUOTAS")
	for _, remedy := range regexp.MustCompile(`"(tidemark config set [^"]*)"`).FindAllStringSubmatch(stop, -1) {
		r.expect(0, remedy[1])
	}
	r.expect(0, regexp.MustCompile(`tidemark quota set [^"]*`).FindString(stop)+" --yes")

	r.expect(0, r.about("_schemas", planCutover)+briefWatch)
	r.expect(0, r.about("_schemas", stepCutover)+" --all")

	r.expect(0, r.about("orders", resumeCutover))
	r.stopConsumers()
	r.stopOrders()
	r.stopOrders = r.startPython(r.fresh, "produce-with-new-schema")
	r.expect(0, r.about("orders", switchCutover), "this cluster takes writes")
	r.startConsumers(r.fresh)
	r.expect(0, r.about("orders", stepCutover), "nothing was written late")

	r.expect(0, r.about("users", planCutover)+briefWatch)
	r.expect(0, r.about("users", stepCutover))
	r.stopProfiles()
	r.stopProfiles = r.startProfiles(r.fresh)
	r.expect(0, r.about("users", switchCutover))
	r.expect(0, r.about("users", stepCutover), "nothing was written late")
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

func (r *rehearsal) goBack() {
	r.expect(0, r.about("users", planRollback)+briefWatch)
	r.deleteAgain(r.expect(exitStopped, r.about("users", stepRollback), fmt.Sprintf("DELETES MISSING: .* %d keys", len(deletedHere))))
	r.expect(0, r.about("users", stepRollback)+` --resume "the keys are deleted again"`)
	r.stopProfiles()
	r.expect(0, r.about("users", switchRollback), "old takes writes")
	r.stopProfiles = r.startProfiles(r.old)
	r.expect(0, r.about("users", stepRollback))

	r.expect(0, r.about("_schemas", planRollback)+briefWatch)
	r.expect(0, r.about("_schemas", stepRollback)+" --all")

	r.expect(0, r.about("orders", planRollback)+briefWatch, "Kafka Streams uses these topics")
	r.expect(0, r.about("orders", stepRollback))
	r.stopConsumers()
	sent := len(r.ledger("sent"))
	testkit.Until(r.t, "orders that only the old cluster will process", func() bool { return len(r.ledger("sent")) >= sent+20 })
	r.stopOrders()
	r.expect(exitStopped, r.about("orders", switchRollback), "STREAMS STATE")
	r.must(os.RemoveAll(r.path("state/stats")))
	r.expect(0, r.about("orders", wipedRollback), "old takes writes")
	r.stopOrders = r.startPython(r.old, "produce-with-new-schema")
	r.startConsumers(r.old)
	r.expect(0, r.about("orders", stepRollback), "nothing was written late")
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
