package server

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

// exchange sends requests, one on each line of a script: METHOD PATH BODY => what the answer must contain.
func (n *registryNode) exchange(t *testing.T, script string) {
	t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		request, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		method, rest, _ := strings.Cut(request, " ")
		path, body, _ := strings.Cut(rest, " ")
		if got := call(t, method, n.url+path, body); !strings.Contains(got, want) {
			t.Errorf("%s\n got %s\nwant %s", request, got, want)
		}
	}
}

func TestTheRoutesOfTheRegistryAnswerAsConfluentsDo(t *testing.T) {
	n := startRegistryNode(t, vfs.NewMem(), withRegistry)
	n.register("inner", fixedOf(1))
	t.Run("a soft deletion keeps the config and the mode", func(t *testing.T) {
		n.exchange(t, `
			POST /subjects/d/versions {"schema":"\"int\""} => "id":2
			POST /subjects/d/versions {"schema":"\"long\""} => "id":3
			PUT /config/d {"compatibility":"FULL"} => 200
			PUT /mode/d {"mode":"READWRITE"} => 200
			GET /subjects/d/versions?deletedOnly=true => 200 []
			DELETE /subjects/d/versions/2 => 200
			GET /subjects/d/versions?deletedAsNegative=true => [1,-2]
			GET /subjects/d/versions/latest?deleted=true => "version":1
			DELETE /subjects/d => 200
			DELETE /subjects/d/versions/2?permanent=true => 200
			GET /config/d => FULL
			GET /mode/d => READWRITE
			DELETE /subjects/d/versions/1?permanent=true => 200
			GET /config/d => 40408
			GET /mode/d => 40409`)
	})
	t.Run("settings are removed by null and within a context", func(t *testing.T) {
		n.exchange(t, `
			GET /config/:.c: => 40408
			GET /mode/:.c: => 40409
			PUT /config/:.c: {"compatibility":"FULL","normalize":true} => 200
			PUT /config/:.c: {"compatibility":null} => 200
			PUT /config/:.c: {"validateFields":false} => 200
			PUT /config/:.c: {"validateFields":true} => 42203
			GET /config/:.c: => 200 {"normalize":true}
			PUT /mode/:.c: {"mode":"READONLY_OVERRIDE"} => 200
			POST /subjects/:.c:a/versions {"schema":"\"int\""} => 42205
			PUT /mode/:.c: {} => 42204
			PUT /mode/:.c: {"mode":null} => 200
			GET /mode/:.c: => 40409
			PUT /mode/:.c:a {"mode":"READONLY"} => 200
			PUT /mode/:.cc:a {"mode":"READONLY"} => 200
			DELETE /mode/:.c: => 200
			GET /mode/:.c:a => READONLY
			DELETE /mode/:.c:?recursive=true => 200
			GET /mode/:.c:a => 40409
			GET /mode/:.cc:a => READONLY`)
	})
	t.Run("lists and references", func(t *testing.T) {
		n.exchange(t, `
			POST /subjects/:.r:f/versions {"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":1}"} => 200
			POST /subjects/:.r:u/versions {"schema":"\"F\"","references":[{"name":"F","subject":"f","version":1}]} => 200
			GET /schemas/ids/2?subject=:.r:u => {"subject":":.r:u","version":1,
			GET /schemas/ids/2?subject=:.r:f => 200 {"guid"
			GET /subjects/:.r:u/versions/1?referenceFormat=qualified => "subject":":.r:f"
			GET /schemas => 200 [{"subject":"inner"
			GET /schemas?subjectPrefix=:*: => :.r:u
			GET /schemas?ruleType=ENCRYPT => 200 []
			DELETE /subjects/:.r:u => 200
			GET /subjects/:.r:f/versions/1/referencedby => []
			GET /subjects/:.r:f/versions/1/referencedby?deleted=true => [2]
			POST /compatibility/subjects/inner/versions?verbose=true {"schema":"{"} => "is_compatible":false
			POST /compatibility/subjects/inner/versions {"schema":"{"} => 42201
			POST /subjects/inner/versions {"schema":"\"int\"","schemaTagsToAdd":[{}]} => does not edit tags`)
	})
	t.Run("a schema that does not parse is served in every format", func(t *testing.T) {
		n.exchange(t, `
			PUT /mode/:.i: {"mode":"IMPORT"} => 200
			POST /subjects/:.i:p/versions?format=serialized {"schemaType":"PROTOBUF","schema":"message {","id":1} => "message {"
			GET /schemas/ids/1?subject=:.i:p&format=serialized => "message {"
			POST /subjects/:.i:a/versions {"schema":"\"F\"","id":2,"references":[{"name":"F","subject":"gone","version":1}]} => 200
			GET /subjects/:.i:a/versions/1?format=resolved => "schema":"\"F\""`)
	})
	t.Run("an alias waits for the level, and stands for its subject", func(t *testing.T) {
		n.exchange(t, `PUT /config/old {"alias":":.t:new"} => tidemark cluster upgrade`)
		upgrade := kmsg.NewPtrUpdateFeaturesRequest()
		upgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: formats.Feature, MaxVersionLevel: formats.LevelOf(formats.SchemaOptions), UpgradeType: 1},
		}
		if answer, err := upgrade.RequestWith(t.Context(), n.kafka); err != nil || answer.ErrorCode != 0 {
			t.Fatal(answer, err)
		}
		n.exchange(t, `
			PUT /config/old {"alias":":.t:new"} => 200
			POST /subjects/old/versions {"schema":"\"double\""} => "subject":":.t:new"
			GET /subjects/old/versions/latest => double
			GET /schemas/ids/1?subject=old => double
			POST /compatibility/subjects/old/versions {"schema":"\"int\""} => false
			GET /schemas?subjectPrefix=ol&aliases=true => "aliases":["old"]
			DELETE /subjects/old => is an alias
			DELETE /subjects/old => setting alias to null
			PUT /config/:.t:back {"alias":":.:inner"} => 200
			GET /contexts/.t/subjects/back/versions/1 => "subject":"inner"
			PUT /config/old {"alias":null} => 200
			GET /subjects/old/versions => 40401`)
	})
}
