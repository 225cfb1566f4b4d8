package schemas

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// schemaLog has every kind of record that other registries write to _schemas, also in their older spellings.
func schemaLog() (records []*kgo.Record) {
	add := func(key, value string) {
		r := &kgo.Record{Topic: "_schemas", Key: []byte(key), Value: []byte(value)}
		if value == "null" {
			r.Value = nil
		}
		records = append(records, r)
	}
	version := func(subject string, number, id int, schema, rest string) {
		add(fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1}`, subject, number),
			fmt.Sprintf(`{"subject":%q,"version":%d,"id":%d,"schema":%q%s}`, subject, number, id, schema, rest))
	}
	const money = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`
	add(`{"keytype":"NOOP","magic":0}`, "null")
	version("money", 1, 10, money, "")
	version("a/order", 2, 21, `["null", "Money"]`, `,"references":[{"name":"Money","subject":"money","version":1}]`)
	version("a/order", 3, 22, `"string"`, `,"deleted":true`)
	version("a/order", 7, 23, `"int"`, `,"metadata":{"properties":{"owner":"shop"}},`+
		`"ruleSet":{"domainRules":[{"name":"r","kind":"CONDITION","mode":"WRITE","type":"CEL","expr":"true"}]}`)
	version("a/order", 8, 24, `"long"`, "")
	version("same-id", 1, 10, money, "")
	version("till", 1, 30, "syntax = \"proto3\";\r\n// a till\r\nmessage Till {}", `,"schemaType":"PROTOBUF"`)
	add(`{"subject":"old","version":1,"magic":0,"keytype":"SCHEMA"}`, `{"subject":"old","version":1,"id":31,"schemaType":"JSON","schema":"{}"}`)
	version("retired", 1, 40, `"bytes"`, "")
	add(`{"keytype":"DELETE_SUBJECT","subject":"retired","magic":0}`, `{"subject":"retired","version":1}`)
	version("cleared", 1, 41, `"float"`, `,"deleted":true`)
	add(`{"keytype":"CLEAR_SUBJECT","subject":"cleared","magic":0}`, `{"subject":"cleared"}`)
	version("gone", 1, 42, `"double"`, "")
	add(`{"keytype":"SCHEMA","subject":"gone","version":1,"magic":1}`, "")
	add(`{"keytype":"CONTEXT","tenant":"default","context":".eu","magic":0}`, `{"tenant":"default","context":".eu"}`)
	version(":.eu:money", 1, 10, `"boolean"`, "")
	add(`{"keytype":"CONFIG","subject":null,"magic":0}`, `{"compatibilityLevel":"FULL"}`)
	add(`{"keytype":"CONFIG","subject":"old","magic":0}`, `{"compatibilityLevel":"NONE","compatibilityPolicy":"LENIENT"}`)
	version("orphan", 1, 32, `"Lost"`, `,"deleted":true,"references":[{"name":"Lost","subject":"gone","version":1}]`)
	version("newest", 1, 33, `"null"`, `,"references":[{"name":"Order","subject":"a/order","version":-1}]`)
	version("plug-in", 1, 34, "<xs:schema/>", `,"schemaType":"XSD"`)
	version("renamed", 1, 35, `["int"]`, "")
	add(`{"keytype":"CONFIG","subject":"renamed","magic":0}`, `{"alias":"money"}`)
	add(`{"keytype":"CONFIG","subject":"cash","magic":0}`, `{"alias":"money","compatibilityGroup":"major"}`)
	add(`{"keytype":"MODE","subject":"till","magic":0}`, `{"mode":"READONLY"}`)
	return records
}

// startOnSchemaLog lets a node without a registry take the records, and starts it again with one.
func startOnSchemaLog(t *testing.T) string {
	dir := t.TempDir()
	plain := testkit.StartServer(t, dir)
	cl := testkit.ClientOf(t, plain.Bootstrap())
	testkit.CreateTopic(t, cl, "_schemas", 1, "cleanup.policy=compact")
	if err := cl.ProduceSync(t.Context(), schemaLog()...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	plain.Stop()
	_, url := testkit.StartServerWithRegistry(t, dir)
	return url
}

func TestCopyReproducesARegistryAndOverwritesNothing(t *testing.T) {
	t.Parallel()
	sourceURL := startOnSchemaLog(t)
	targetNode, targetURL := testkit.StartServerWithRegistry(t, "")
	source := testkit.RegistryClient(t, sourceURL)
	target := testkit.RegistryClient(t, targetURL)
	copySays := func(code int, flag, want string) {
		t.Helper()
		if got := tidemark(t, code, "schema", "copy", "--schema-registry", sourceURL, "--to", targetURL, flag); !strings.Contains(got, want) {
			t.Fatalf("got %s\nwant %q", got, want)
		}
	}
	copySays(0, "--dry-run", "Copy 14 versions")
	copySays(4, "--yes=false", "--yes")
	copySays(1, "--yes", "tidemark cluster upgrade")
	tidemark(t, 0, "-b", targetNode.Bootstrap(), "cluster", "upgrade")
	copySays(0, "--yes", "PASS: the target has the 11 subjects")
	if got := tidemark(t, 1, "schema", "list", "--schema-registry", targetURL); !strings.Contains(got, "till") {
		t.Errorf("the list ends at the subject of an unknown type:\n%s", got)
	}

	// The command's own comparison is not the judge here.
	for _, path := range []string{
		"/schemas/ids/10/versions", "/schemas/ids/22", "/schemas/ids/23", "/schemas/ids/24", "/schemas/ids/31", "/schemas/ids/40",
		"/subjects", "/subjects/a%2Forder/versions", "/subjects/money/versions/1/referencedby", "/contexts/.eu/schemas/ids/10",
		"/config", "/config/old", "/mode", "/schemas/ids/32", "/schemas/ids/34", "/schemas/ids/35", "/config/cash",
		"/subjects/cash/versions/1",
	} {
		if want, got := answerOf(t, source, path), answerOf(t, target, path); got != want {
			t.Errorf("%s is %s, want %s", path, got, want)
		}
	}
	copySays(0, "--yes=false", "PASS")

	register := func(cl *sr.Client, subject, schema string) {
		t.Helper()
		if _, err := cl.RegisterSchema(t.Context(), subject, sr.Schema{Schema: schema}, -1, -1); err != nil {
			t.Fatal(err)
		}
	}
	register(source, "later", `{"type":"array","items":"int"}`)
	if _, err := source.DeleteSubject(t.Context(), "same-id", sr.SoftDelete); err != nil {
		t.Fatal(err)
	}
	copySays(0, "--yes", "copied 1 version\nPASS")

	register(source, "here", `{"type":"map","values":"int"}`)
	register(target, "there", `{"type":"map","values":"long"}`)
	copySays(4, "--yes", "version 1 of here has the id 44, which the target has given to version 1 of there")
	if mode := answerOf(t, target, "/mode"); !strings.Contains(mode, "READWRITE") {
		t.Errorf("a refused copy has left the mode %s", mode)
	}
}

func answerOf(t *testing.T, cl *sr.Client, path string) string {
	t.Helper()
	var answer json.RawMessage
	if err := cl.Do(t.Context(), http.MethodGet, path, nil, &answer); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
	return string(answer)
}
