package server

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/extension/exposure"
	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// registryNode is a single node on a disk in memory.
type registryNode struct {
	*node
	t     *testing.T
	url   string // "" without the registry
	sr    *sr.Client
	kafka *kgo.Client
	admin *kadm.Client
}

const withRegistry = "schema.registry.listener=127.0.0.1:0"

func startRegistryNode(t *testing.T, disk vfs.FS, set ...string) *registryNode {
	t.Helper()
	n := &registryNode{node: startNodeOn(t, disk, "/data", set...), t: t}
	t.Cleanup(n.stop)
	n.kafka = testkit.ClientOf(t, n.out.find(t, `clients +(\S+)`), kgo.UnknownTopicRetries(-1))
	n.admin = kadm.NewClient(n.kafka)
	if slices.Contains(set, withRegistry) {
		n.url = n.out.find(t, `registry +(\S+)`)
		n.sr = registryClient(t, n.url)
	}
	return n
}

// patientTransport sends a request again after a 503, as the clients of a registry do.
type patientTransport struct{}

func (patientTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	for attempt := 0; ; attempt++ {
		again := r.Clone(r.Context())
		if r.GetBody != nil {
			again.Body, _ = r.GetBody()
		}
		resp, err := http.DefaultTransport.RoundTrip(again)
		if err != nil || resp.StatusCode != http.StatusServiceUnavailable || attempt == 20 {
			return resp, err
		}
		resp.Body.Close()
	}
}

func registryClient(t *testing.T, url string) *sr.Client {
	cl, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Transport: patientTransport{}}))
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

func fixedOf(size int) sr.Schema {
	return sr.Schema{Schema: fmt.Sprintf(`{"type":"fixed","name":"F","size":%d}`, size)}
}

func (n *registryNode) register(subject string, s sr.Schema) sr.SubjectSchema {
	n.t.Helper()
	made, err := n.sr.CreateSchema(n.t.Context(), subject, s)
	if err != nil {
		n.t.Fatal(err)
	}
	return made
}

// call returns the status and the body of the answer to a request, which has pairs of a header and its value.
func call(t *testing.T, method, url, body string, headers ...string) string {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	for pair := range slices.Chunk(headers, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", strings.TrimSpace(string(answer)))
}

func wantAnswer(t *testing.T, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("the answer is %.300s, want %q in it", got, part)
		}
	}
}

// shown writes a result of the client sr, or the code of its error.
func shown[T any](value T, err error) string {
	if refusal, ok := errors.AsType[*sr.ResponseError](err); ok {
		return fmt.Sprint("error ", refusal.ErrorCode)
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(value)
}

func TestTheClientOfFranzGoCallsEveryRoute(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	cl, ctx := n.sr, t.Context()
	want := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	count := func(all []sr.SubjectSchema, err error) string { return shown(len(all), err) }
	want(shown(cl.Subjects(ctx)), "[]")
	want(shown(cl.SchemaByID(ctx, 1)), "error 40403")
	const money = "shop/money.proto"
	inner := n.register(money, sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; message Money { int64 cents = 1; }`})
	order := sr.Schema{
		Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; import "shop/money.proto"; message Order { Money sum = 1; }`,
		References:     []sr.SchemaReference{{Name: money, Subject: money, Version: 1}},
		SchemaMetadata: &sr.SchemaMetadata{Properties: map[string]string{"owner": "shop"}},
	}
	outer := n.register("orders-value", order)
	want(fmt.Sprint(inner.ID, outer.ID, outer.Version, n.register(":.test:orders-value", fixedOf(1)).ID), "1 2 1 1")

	want(shown(cl.SupportedTypes(ctx)), "[AVRO PROTOBUF JSON]")
	want(shown(cl.Contexts(ctx)), "[. .test]")
	want(shown(cl.Subjects(ctx)), "[:.test:orders-value orders-value shop/money.proto]")
	want(shown(cl.Subjects(sr.WithParams(ctx, sr.SubjectPrefix("ord")))), "[orders-value]")
	want(shown(cl.SchemaTextByID(ctx, 2)), order.Schema)
	want(shown(cl.SchemaTextByID(sr.InContext(ctx, ".test"), 1)), fixedOf(1).Schema)
	want(shown(cl.SchemaTextByID(sr.WithParams(ctx, sr.Subject(":.test:")), 1)), fixedOf(1).Schema)
	want(shown(cl.SchemaTextByVersion(ctx, "orders-value", -1)), order.Schema)
	want(shown(cl.SubjectsByID(ctx, 1)), "[shop/money.proto]")
	want(shown(cl.SchemaVersionsByID(ctx, 2)), "[{orders-value 1}]")
	want(shown(cl.SchemaIDsByGUID(ctx, outer.GUID)), "[{. 2}]")
	byGUID, err := cl.SchemaByGUID(ctx, outer.GUID)
	want(shown(byGUID.References, err), "[{shop/money.proto shop/money.proto 1}]")
	want(count(cl.AllSchemas(sr.WithParams(ctx, sr.Offset(1)))), "1")
	want(count(cl.Schemas(ctx, money)), "1")
	want(count(cl.SchemaReferences(ctx, money, 1)), "1")
	serialized, err := cl.SchemaByID(sr.WithParams(ctx, sr.Format("serialized")), 2)
	want(shown(strings.Contains(serialized.Schema, "message"), err), "false")
	found, err := cl.LookupSchema(ctx, "orders-value", serialized)
	want(shown(found.ID, err), "2")
	wantAnswer(t, call(t, "GET", n.url+"/subjects/orders-value/metadata?key=owner&value=shop", ""), "200", `"id":2`)
	wantAnswer(t, call(t, "GET", n.url+"/v1/metadata/id", ""), "200", "kafka-cluster")
	wantAnswer(t, call(t, "GET", n.url, ""), "200 {}")

	for _, version := range []int{1, -1, -2} {
		verdict, err := cl.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), "orders-value", version, fixedOf(1))
		want(shown(fmt.Sprint(verdict.Is, len(verdict.Messages)), err), "false 1")
	}
	want(shown(cl.CreateSchema(ctx, "orders-value", fixedOf(1))), "error 40901")
	want(shown(cl.CreateSchema(ctx, "orders-value", sr.Schema{Schema: "{"})), "error 42201")
	level := func(r []sr.CompatibilityResult) string { return shown(r[0].Level, r[0].Err) }
	mode := func(r []sr.ModeResult) string { return shown(r[0].Mode, r[0].Err) }
	for scope, unset := range map[string][2]string{"": {"BACKWARD", "READWRITE"}, money: {"error 40408", "error 40409"}} {
		want(level(cl.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, scope)), "FULL")
		want(level(cl.Compatibility(ctx, scope))+level(cl.ResetCompatibility(ctx, scope)), "FULLFULL")
		want(level(cl.Compatibility(ctx, scope)), unset[0])
		want(mode(cl.SetMode(ctx, sr.ModeReadOnly, scope)), "READONLY")
		want(mode(cl.Mode(ctx, scope))+mode(cl.ResetMode(ctx, scope)), "READONLYREADONLY")
		want(mode(cl.Mode(ctx, scope)), unset[1])
	}
	want(mode(cl.SetMode(ctx, sr.ModeImport, "imported")), "IMPORT")
	imported, err := cl.CreateSchemaWithIDAndVersion(ctx, "imported", fixedOf(2), 70, 7)
	want(shown(fmt.Sprint(imported.ID, imported.Version), err), "70 7")

	want(shown(cl.DeleteSubject(ctx, money, sr.SoftDelete)), "error 42206")
	want(shown("", cl.DeleteSchema(ctx, "orders-value", 1, sr.HardDelete)), "error 40407")
	want(shown("", cl.DeleteSchema(ctx, "orders-value", 1, sr.SoftDelete)), "")
	want(shown(cl.SchemaTextByID(ctx, 2)), order.Schema)
	want(shown(cl.SubjectVersions(ctx, "orders-value")), "error 40401")
	want(shown(cl.SubjectVersions(sr.WithParams(ctx, sr.ShowDeleted), "orders-value")), "[1]")
	want(shown(cl.DeleteSubject(ctx, "orders-value", sr.HardDelete)), "[1]")
	want(shown(cl.SchemaByID(ctx, 2)), "error 40403")
	want(shown("", cl.DeleteContext(ctx, ".test")), "error 42211")
}

func TestBadRequestsToTheRegistryGetJSONAndChangeNothing(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	versions := n.url + "/subjects/s/versions"
	const body = `{"schema":"\"int\""}`
	wantAnswer(t, call(t, "GET", n.url+"/associations/resources/-/t", ""), `404 {"error_code":404,`)
	wantAnswer(t, call(t, "PUT", versions, body), `405 {"error_code":405,`)
	wantAnswer(t, call(t, "GET", versions+"/0", ""), `422 {"error_code":42202,`)
	wantAnswer(t, call(t, "POST", versions, body, "Content-Type", "text/plain"), `415 {"error_code":415,`)
	wantAnswer(t, call(t, "POST", versions, body, "Origin", "http://elsewhere.invalid"), `403 {"error_code":40301,`)
	wantAnswer(t, call(t, "POST", versions, `{"schema":"`+strings.Repeat(" ", 2<<20)+`"}`), `422 {"error_code":42209,`)
	wantAnswer(t, call(t, "POST", versions, `{"schema":"`+strings.Repeat("[", 1000)+`"}`), `422 {"error_code":42201,`)
	if topics, err := n.admin.ListTopics(t.Context()); err != nil || len(topics) > 0 {
		t.Errorf("the node has the topics %v: %v", topics.Names(), err)
	}
	// The largest schema fits into the topic, although each of its quotes takes more bytes there.
	n.register("large", sr.Schema{Schema: `{"type":"int","doc":"` + strings.Repeat(`\"`, 1<<19-20) + `"}`})
	awaitSeries(t, n.out.find(t, `admin +(http://[^/]+)`), "tidemark_schema_registry_versions 1")
}

func TestClientsCannotHarmTheTopicOfTheRegistry(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	n.register("s", fixedOf(1))
	ctx, topic := t.Context(), wire.SchemasTopic
	refused := func(what string, errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); !errors.Is(err, kerr.PolicyViolation) && !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("%s: %v", what, err)
		}
	}
	refused("Produce", n.kafka.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
	testkit.CreateTopic(t, n.kafka, "other", 1)
	deleted, err := n.admin.DeleteTopics(ctx, topic, "other")
	refused("DeleteTopics", err, deleted[topic].Err)
	if other, ok := deleted["other"]; !ok || other.Err != nil {
		t.Errorf("the other topic of the request: %+v", deleted)
	}
	grown, err := n.admin.CreatePartitions(ctx, 1, topic)
	refused("CreatePartitions", err, grown.Error())
	trimmed, err := n.admin.DeleteRecords(ctx, kadm.Offsets{topic: {0: {Topic: topic, At: 1}}})
	refused("DeleteRecords", err, trimmed.Error())
	for _, change := range []kadm.AlterConfig{
		{Name: "cleanup.policy", Value: new("delete")}, {Op: kadm.DeleteConfig, Name: "cleanup.policy"},
		{Op: kadm.SubtractConfig, Name: "cleanup.policy", Value: new("compact")}, {Name: "durability", Value: new("relaxed")},
		{Name: "errors.deadletterqueue.group.enable", Value: new("true")},
	} {
		altered, err := n.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, topic)
		refused(change.Name, err, altered[0].Err)
	}
	harmless := []kadm.AlterConfig{{Name: "segment.ms", Value: new("60000")}}
	replaced, err := n.admin.AlterTopicConfigsState(ctx, harmless, topic)
	refused("replacing all settings", err, replaced[0].Err)
	if altered, err := n.admin.AlterTopicConfigs(ctx, harmless, topic); err != nil || altered[0].Err != nil {
		t.Errorf("a harmless setting: %+v, %v", altered, err)
	}
}

func TestAnAppendAtAnOldOffsetIsRefused(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	n.register("first", fixedOf(1))
	topics, err := n.admin.ListTopics(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	conn := testkit.Dial(t, n.out.find(t, `clients +(\S+)`))
	ask := func(from wire.LogPosition, batch []byte) *wire.SchemaLogResponse {
		return testkit.Do(conn, &wire.SchemaLogRequest{From: from, Batch: batch}, &wire.SchemaLogResponse{})
	}
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(0, []byte(`{"keytype":"NOOP","magic":0}`), nil)
	batch, _ := b.Build()
	at := ask(wire.LogStart(types.UUID(topics[wire.SchemasTopic].ID)), nil).Next
	n.register("second", fixedOf(2))
	if code := kerrors.Code(ask(at, batch).ErrorCode); code != kerrors.OffsetNotAvailable {
		t.Errorf("an append that has not seen the last record gets %s", code.Name())
	}
	at = ask(at, nil).Next
	elsewhere := at
	elsewhere.LastEpoch += 5
	elsewhere.LeaderEpoch += 5
	if code := kerrors.Code(ask(elsewhere, batch).ErrorCode); code != kerrors.OffsetOutOfRange {
		t.Errorf("an append that has seen another history gets %s", code.Name())
	}
	if resp := ask(at, batch); resp.ErrorCode != 0 || !resp.Contended {
		t.Errorf("an append at the end gets %+v", resp)
	}
}

// TestTheRegistryStartsOnTheTopicOfAnother has one whose records were copied in transactions, and whose settings
// would lose schemas.
func TestTheRegistryStartsOnTheTopicOfAnother(t *testing.T) {
	disk := vfs.NewMem()
	n := startRegistryNode(t, disk, "transaction.state.log.num.partitions=1")
	if n.out.has("registry") {
		t.Error("a node whose settings do not name the registry runs it")
	}
	testkit.CreateTopic(t, n.kafka, wire.SchemasTopic, 1)
	copier := testkit.ClientOf(t, n.out.find(t, `clients +(\S+)`), kgo.TransactionalID("copy"))
	for id, end := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort, kgo.TryCommit} {
		r := kgo.KeyStringRecord(fmt.Sprintf(`{"subject":"s%d","version":1,"magic":0,"keytype":"SCHEMA"}`, id),
			fmt.Sprintf(`{"id":%d,"schema":%q}`, 40+id, fixedOf(id).Schema))
		r.Topic = wire.SchemasTopic
		err := errors.Join(copier.BeginTransaction(), copier.ProduceSync(t.Context(), r).FirstErr(), copier.EndTransaction(t.Context(), end))
		if err != nil {
			t.Fatal(err)
		}
	}
	n.end(t)

	n = startRegistryNode(t, disk, withRegistry)
	testkit.Until(t, "the committed subjects", func() bool { return shown(n.sr.Subjects(t.Context())) == "[s0 s2]" })
	wantAnswer(t, call(t, "POST", n.url+"/subjects/new/versions", `{"schema":"\"int\""}`), "503", "cleanup.policy=compact", "nothing was changed")
	if _, err := n.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("compact")}}, wire.SchemasTopic); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "the next id", func() bool {
		return shown(n.sr.RegisterSchema(t.Context(), "new", fixedOf(9), -1, -1)) == "43"
	})
}

func TestTheRegistryTakesPasswordsAndDuringATransitionAlsoNone(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry, "security.transition=true",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
		`listener.name.plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="n" password="p";`)
	user := []kadm.UpsertSCRAM{{User: "app", Password: "secret", Mechanism: kadm.ScramSha512, Iterations: 4096}}
	if made, err := n.admin.AlterUserSCRAMs(t.Context(), nil, user); err != nil || made.Error() != nil {
		t.Fatalf("%+v: %v", made, err)
	}
	as := func(login string) string {
		return call(t, "GET", n.url+"/schemas/types", "", "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(login)))
	}
	var all sync.WaitGroup
	for range 16 { // which all come while the password is hashed for the first time
		all.Go(func() { wantAnswer(t, as("app:secret"), "200") })
	}
	all.Wait()
	wantAnswer(t, as("app:guess"), `401 {"error_code":401,`)
	wantAnswer(t, call(t, "GET", n.url+"/schemas/types", "", "User-Agent", "old-app"), "200")
	resp, err := exposure.Question(1).RequestWith(t.Context(), n.kafka)
	if err != nil {
		t.Fatal(err)
	}
	report, err := exposure.In(resp, 1)
	wantAnswer(t, fmt.Sprintf("%+v %v", report, err), "Name:schema.registry.listener TLS:false Login:true Local:true", "old-app")
}

func TestAllBrokersShareOneRegistry(t *testing.T) {
	nodes := rig.Combined(3)
	nodes[2].Settings = []string{"schema.registry.listener=none"} // it may lead the topic, and checks ids all the same
	c := newClusterOf(t, rig.Spec{Nodes: nodes, Registry: true, Settings: []string{"offsets.topic.replication.factor=3"}})
	c.format(config.Format{}, 0, 1, 2)
	c.start(0, 1, 2)
	clients := []*sr.Client{registryClient(t, c.Nodes[0].RegistryURL()), registryClient(t, c.Nodes[1].RegistryURL())}
	ids := make([]int, 16)
	var all sync.WaitGroup
	for i := range ids {
		all.Go(func() {
			var err error
			ids[i], err = clients[i%2].RegisterSchema(t.Context(), fmt.Sprintf("t%d-value", i), fixedOf(i), -1, -1)
			if got := shown(clients[1-i%2].SchemaTextByID(t.Context(), ids[i])); err != nil || got != fixedOf(i).Schema {
				t.Errorf("id %d of schema %d is %s on the other broker: %v", ids[i], i, got, err)
			}
		})
	}
	all.Wait()
	if sorted := slices.Compact(slices.Sorted(slices.Values(ids))); len(sorted) != len(ids) {
		t.Fatalf("the ids are %v", ids)
	}
	checksIDs(t, c, clients[0], ids[0], ids[1])

	// With one of three nodes left there is no controller. What is known is still served, and nothing is said to be missing.
	if _, err := clients[0].Subjects(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop(1)
	c.stop(2)
	testkit.Await(t, "the refusal of an unknown id", func(context.Context) error {
		if got := call(t, "GET", c.Nodes[0].RegistryURL()+"/schemas/ids/99", ""); !strings.HasPrefix(got, `503 {"error_code":50001,`) {
			return errors.New(got)
		}
		return nil
	})
	wantAnswer(t, call(t, "GET", fmt.Sprint(c.Nodes[0].RegistryURL(), "/schemas/ids/", ids[0]), ""), "200")
}

// checksIDs writes to topic t0, which the broker without the registry leads.
func checksIDs(t *testing.T, c *cluster, registry *sr.Client, own, foreign int) {
	cl := testkit.ClientOf(t, c.clientAddr(0), kgo.UnknownTopicRetries(-1))
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: "t0", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{2}}},
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "confluent.value.schema.validation", Value: new("true")}},
	}}
	if resp, err := req.RequestWith(t.Context(), cl); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("%+v: %v", resp, err)
	}
	want := func(value []byte, want error) {
		t.Helper()
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "t0", Value: value}).FirstErr(); !errors.Is(err, want) {
			t.Errorf("the value %v gets %v, want %v", value, err, want)
		}
	}
	want([]byte{0, 0, 0, 0, byte(own)}, nil)
	want(nil, nil)
	want([]byte{0, 0, 0, 0, byte(foreign)}, kerr.InvalidRecord)
	want([]byte("plain text"), kerr.InvalidRecord)
	fresh, err := registry.RegisterSchema(t.Context(), "t0-value", sr.Schema{Schema: `{"type":"fixed","name":"F","size":0,"doc":"new"}`}, -1, -1)
	if err != nil {
		t.Fatal(err)
	}
	want([]byte{0, 0, 0, 0, byte(fresh)}, nil)
}
