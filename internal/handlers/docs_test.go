package handlers

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tidemark-io/tidemark/internal/apis"
)

var update = flag.Bool("update", false, "write docs/apis.md from the routes")

const docsPath = "../../docs/apis.md"

// TestDocs keeps docs/apis.md equal to the routes; -update writes it.
func TestDocs(t *testing.T) {
	want := renderDocs()
	if *update {
		if err := os.WriteFile(docsPath, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(docsPath)
	if err != nil || string(got) != want {
		t.Errorf("docs/apis.md is not what the routes say (%v); run: go test ./internal/handlers -run TestDocs -update", err)
	}
}

func renderDocs() string {
	var w strings.Builder
	w.WriteString(`# APIs

Every API of Apache Kafka 4.3: the versions it has there, and where this release serves it, at exactly those versions. "-" is a listener on which Kafka
does not have the API either. Generated from ` + "`internal/handlers`" + `.

| key | API | versions | flexible from | broker listener | controller listener | if not served |
|---|---|---|---|---|---|---|
`)
	for _, r := range routes {
		a, _ := apis.ByKey(int16(r.key))
		flexible := fmt.Sprint(a.FirstFlexible)
		if a.FirstFlexible == apis.NeverFlexible {
			flexible = "never"
		}
		versions := fmt.Sprintf("%d-%d", a.Min, a.Max)
		if a.Min == a.Max {
			versions = fmt.Sprint(a.Min)
		}
		if a.AdvertisedMin != a.Min {
			versions += fmt.Sprintf(" (advertised from %d)", a.AdvertisedMin)
		}
		fmt.Fprintf(&w, "| %d | %s | %s | %s | %s | %s | %s |\n", a.Key, a.Name, versions, flexible, mark(r.broker != nil, a.Broker), mark(r.controller != nil, a.Controller), r.unserved)
	}
	w.WriteString(`
Some are served in part:

- There is no authorizer, so DescribeAcls, CreateAcls and DeleteAcls answer SECURITY_DISABLED, as Kafka does without one.
- AlterReplicaLogDirs succeeds for the directory that a replica is in. It moves none, and answers
  INVALID_REPLICA_ASSIGNMENT for another directory of the broker.
- AlterClientQuotas takes addresses, but no host names.
- The requests that change settings refuse [replication throttles](configuration.md#what-is-refused).
`)
	return w.String()
}

func mark(served, exists bool) string {
	switch {
	case served:
		return "yes"
	case exists:
		return "no"
	}
	return "-"
}
