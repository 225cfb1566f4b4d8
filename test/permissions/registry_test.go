package permissions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/formats"
	"github.com/tidemark-io/tidemark/internal/node/registry/rest"
	"github.com/tidemark-io/tidemark/internal/node/wire"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/security/acl"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// registryCase is a request to the schema registry that changes nothing, with what it needs. Most changes get there by
// being refused for another reason, after the check of the permission.
type registryCase struct {
	route, body string
	needs       []need
	// shows is in the answer only for a client that has what the case needs. Others get no error then.
	shows string
}

const (
	ourSchema   = `{"schema":"{\"type\":\"fixed\",\"name\":\"Ours\",\"size\":1}"}`
	otherSchema = `{"schema":"\"int\""}` // which is incompatible with ours
)

var (
	describeT = needs(onT(acl.Describe))

	registryCases = []registryCase{
		{route: "GET /"}, {route: "GET /v1/metadata/id"}, {route: "GET /v1/metadata/version"},
		{route: "GET /schemas/types"}, {route: "GET /config"}, {route: "GET /mode"},
		{route: "GET /schemas", needs: describeT, shows: "t-here-value"},
		{route: "GET /subjects", needs: describeT, shows: "t-here-value"},
		{route: "GET /contexts", needs: needs(onT(acl.Describe).or(onC(acl.Describe))), shows: ".other"},
		{route: "GET /schemas/ids/ID", needs: describeT},
		{route: "GET /schemas/ids/ID/schema", needs: describeT},
		{route: "GET /schemas/ids/ID/subjects", needs: describeT},
		{route: "GET /schemas/ids/ID/versions", needs: describeT},
		{route: "GET /schemas/guids/GUID", needs: describeT},
		{route: "GET /schemas/guids/GUID/ids", needs: describeT},
		{route: "GET /subjects/SUBJECT/metadata", needs: describeT},
		{route: "GET /subjects/SUBJECT/versions", needs: describeT},
		{route: "GET /subjects/SUBJECT/versions/VERSION", needs: describeT},
		{route: "GET /subjects/SUBJECT/versions/VERSION/schema", needs: describeT},
		{route: "GET /subjects/SUBJECT/versions/VERSION/referencedby", needs: describeT},
		{route: "GET /config/SUBJECT", needs: describeT},
		{route: "GET /mode/SUBJECT", needs: describeT},
		{route: "POST /subjects/SUBJECT", body: ourSchema, needs: describeT},
		{route: "POST /compatibility/subjects/SUBJECT/versions", body: otherSchema, needs: describeT},
		{route: "POST /compatibility/subjects/SUBJECT/versions/VERSION", body: otherSchema, needs: describeT},
		{route: "POST /subjects/SUBJECT/versions", body: ourSchema, needs: needs(onT(acl.Describe).or(onT(acl.Write)))},
		{route: "POST /subjects/SUBJECT/versions", body: otherSchema, needs: needs(onT(acl.Write))},
		{route: "DELETE /subjects/SUBJECT?permanent=true", needs: needs(onT(acl.Delete))},
		{route: "DELETE /subjects/SUBJECT/versions/VERSION?permanent=true", needs: needs(onT(acl.Delete))},
		{route: "PUT /config/SUBJECT", body: `{}`, needs: needs(onT(acl.AlterConfigs))},
		{route: "DELETE /config/SUBJECT", needs: needs(onT(acl.AlterConfigs))},
		{route: "PUT /mode/SUBJECT", body: `{"mode":"READWRITE"}`, needs: needs(onT(acl.AlterConfigs))},
		{route: "DELETE /mode/SUBJECT", needs: needs(onT(acl.AlterConfigs))},
		{route: "PUT /mode/SUBJECT", body: `{"mode":"IMPORT"}`, needs: needs(onC(acl.Alter))},
		{route: "PUT /config", body: `{}`, needs: needs(onC(acl.AlterConfigs))},
		{route: "DELETE /config", needs: needs(onC(acl.AlterConfigs))},
		{route: "PUT /mode", body: `{"mode":"READWRITE"}`, needs: needs(onC(acl.AlterConfigs))},
		{route: "PUT /mode", body: `{"mode":"IMPORT"}`, needs: needs(onC(acl.Alter))},
		{route: "DELETE /mode", needs: needs(onC(acl.AlterConfigs))},
		{route: "DELETE /contexts/CONTEXT", needs: needs(onC(acl.AlterConfigs))},
	}
)

// registryScene is a node whose registry knows its clients by their certificates.
type registryScene struct {
	*scene
	clients map[string]*http.Client
	audit   string
}

// call returns the status and the body of an answer. The user "" has no certificate.
func (s *registryScene) call(user, request, body string) string {
	s.T.Helper()
	if s.clients[user] == nil {
		conf := s.LoginAt(forClients, cmp.Or(user, "nobody")).TLS.Clone()
		if user == "" {
			conf.Certificates = nil
			conf.GetClientCertificate = nil
		}
		s.clients[user] = &http.Client{Transport: &http.Transport{TLSClientConfig: conf}}
		s.T.Cleanup(s.clients[user].CloseIdleConnections)
	}
	method, path, _ := strings.Cut(request, " ")
	req, _ := http.NewRequestWithContext(s.T.Context(), method, s.Rig.Nodes[0].RegistryURL()+path, strings.NewReader(body))
	resp, err := s.clients[user].Do(req)
	if err != nil {
		s.T.Fatal(err)
	}
	defer resp.Body.Close()
	answer, _ := io.ReadAll(resp.Body)
	return fmt.Sprint(resp.StatusCode, " ", string(answer))
}

func (s *registryScene) want(t *testing.T, user, request, body, want string) string {
	t.Helper()
	got := s.call(user, request, body)
	if !strings.HasPrefix(got, want) {
		t.Errorf("%s of %s gets %s, want %s", request, user, got, want)
	}
	return got
}

// furnish makes a change that must succeed, and returns the answer.
func (s *registryScene) furnish(request, body string) (answer string) {
	s.T.Helper()
	testkit.Until(s.T, request, func() bool {
		answer = s.call(testkit.Superuser, request, body)
		return strings.HasPrefix(answer, "200 ")
	})
	return answer[4:]
}

func TestRegistry(t *testing.T) {
	audit := filepath.Join(t.TempDir(), "audit.log")
	node := rig.NodeSpec{Settings: []string{"admin.ssl.listener=" + forClients, "audit.log.file=" + audit}}
	s := &registryScene{start(t, rig.Tidemark, node), map[string]*http.Client{}, audit}
	t.Run("each route needs just what the table says", s.everyRoute)
	t.Run("a reference lends the right to read, and needs it", s.references)
	t.Run("a reference lends only the version that it names", s.onlyTheNamedVersion)
	t.Run("configs and modes count for the share of a topic", s.settingsInMadeUpContexts)
	t.Run("an alias lends no right", s.aliases)
	t.Run("only an importer chooses ids", s.imports)
	t.Run("the API of the brokers needs ClusterAction", s.schemaLog)
	t.Run("observe mode lets a client use subjects, but not import", s.observed)
	t.Run("changes and denials are audited", s.audited)
}

func (s *registryScene) everyRoute(t *testing.T) {
	var ours struct{ GUID string }
	if err := json.Unmarshal([]byte(s.furnish("POST /subjects/t-here-value/versions", ourSchema)), &ours); err != nil {
		t.Fatal(err)
	}
	s.furnish("POST /subjects/:.other:t-here-value/versions", otherSchema)
	s.furnish("POST /subjects/secret-twin/versions", ourSchema)
	names := strings.NewReplacer("GUID", ours.GUID, "ID", "1", "SUBJECT", "t-here-value", "VERSION", "1", "CONTEXT", ".other")
	users := append(eachRight(false), nobody)
	for _, u := range users[:len(users)-1] {
		s.Grant(u.acls()...)
	}
	uncovered := rest.Routes()
	for _, c := range registryCases {
		route, _, _ := strings.Cut(c.route, "?")
		uncovered = slices.DeleteFunc(uncovered, func(r string) bool { return r == route })
		request := names.Replace(c.route)
		s.want(t, "", request, c.body, `401 {"error_code":401,`)
		for _, u := range users {
			got := s.call(u.String(), request, c.body)
			allowed := !strings.HasPrefix(got, `403 {"error_code":40301,`) && strings.Contains(got, c.shows)
			if allowed != (u.lacks(c.needs) == nil) || strings.Contains(got, "secret") || got[0] == '5' {
				t.Errorf("%s %s of %s gets %s", request, c.body, u, got)
			}
		}
	}
	if len(uncovered) > 0 {
		t.Errorf("no case covers %q", uncovered)
	}
}

func (s *registryScene) references(t *testing.T) {
	const writer = "writer"
	s.Grant(entry(writer, acl.Allow, acl.Write, acl.Topic, "t-*"))
	s.furnish("POST /subjects/shared/versions", `{"schema":"{\"type\":\"fixed\",\"name\":\"Shared\",\"size\":1}"}`)
	const user = `{"schema":"\"Shared\"","references":[{"name":"Shared","subject":"shared","version":1}]}`
	for _, request := range []string{"POST /subjects/t-new/versions", "POST /subjects/t-here-value", "POST /compatibility/subjects/t-new/versions"} {
		s.want(t, writer, request, user, "403")
	}
	s.want(t, writer, "GET /subjects/shared/versions/1", "", "403")
	s.furnish("POST /subjects/t-first/versions", user)
	s.want(t, writer, "GET /subjects/shared/versions/1", "", "200")
	s.want(t, writer, "POST /subjects/t-new/versions", user, "200")
	s.want(t, writer, "POST /subjects/shared/versions", otherSchema, "403")
}

// onlyTheNamedVersion follows references.
func (s *registryScene) onlyTheNamedVersion(t *testing.T) {
	const (
		writer = "writer"
		named  = `{"schema":"{\"type\":\"fixed\",\"name\":\"Shared\",\"size\":1}"}`
		later  = `{"schema":"{\"type\":\"fixed\",\"name\":\"Shared\",\"size\":1,\"doc\":\"later\"}"}`
		refers = `{"schema":"\"Shared\"","references":[{"name":"Shared","subject":"shared","version":%d}]}`
	)
	var second struct{ ID int }
	if err := json.Unmarshal([]byte(s.furnish("POST /subjects/shared/versions", later)), &second); err != nil {
		t.Fatal(err)
	}
	s.furnish("PUT /config/shared", `{"compatibility":"FULL"}`)
	for _, c := range [][3]string{
		{"GET /subjects/shared/versions/1", "", "200"},
		{"GET /subjects/shared/versions", "", "200 [1]"},
		{"POST /subjects/shared", named, "200"},
		{"POST /subjects/shared/versions", named, "200"},
		{"GET /subjects/shared/versions/2", "", "403"},
		{"GET /subjects/shared/versions/2/schema", "", "403"},
		{"GET /subjects/shared/versions/3", "", "403"},
		{"GET /subjects/shared/versions/latest", "", "403"},
		{"GET /subjects/shared/metadata", "", "403"},
		{fmt.Sprint("GET /schemas/ids/", second.ID), "", "403"},
		{"GET /config/shared", "", "403"},
		{"GET /mode/shared", "", "403"},
		{"POST /subjects/shared", later, "403"},
		{"POST /subjects/shared", otherSchema, "403"},
		{"POST /subjects/shared/versions", later, "403"},
		{"POST /compatibility/subjects/shared/versions", named, "403"},
		{"POST /subjects/t-more/versions", fmt.Sprintf(refers, 2), "403"},
		{"POST /subjects/t-more/versions", fmt.Sprintf(refers, -1), "403"},
	} {
		s.want(t, writer, c[0], c[1], c[2])
	}
	if all := s.call(writer, "GET /schemas", ""); strings.Contains(all, "later") {
		t.Errorf("the list of schemas has the later version: %s", all)
	}
	s.Grant(entry("owner", acl.Allow, acl.All, acl.Topic, "shared"))
	for user, want := range map[string]string{"owner": "a super user finds", testkit.Superuser: `subject \"t-first\"`} {
		if got := s.want(t, user, "DELETE /subjects/shared", "", "422"); !strings.Contains(got, want) || user == "owner" && strings.Contains(got, "t-first") {
			t.Errorf("the refusal of the deletion tells %s: %s", user, got)
		}
	}
}

func (s *registryScene) settingsInMadeUpContexts(t *testing.T) {
	s.Grant(entry("tenant", acl.Allow, acl.All, acl.Topic, "mine"))
	for n := range 10 {
		s.want(t, "tenant", fmt.Sprintf("PUT /config/:.c%d:mine-value", n), `{"compatibility":"NONE"}`, "200")
	}
	s.want(t, "tenant", "PUT /config/:.more:mine-value", `{"compatibility":"NONE"}`, "403")
	s.want(t, "tenant", "PUT /mode/:.more:mine-value", `{"mode":"READONLY"}`, "403")
	s.furnish("PUT /config/:.more:mine-value", `{"compatibility":"NONE"}`)
}

func (s *registryScene) aliases(t *testing.T) {
	upgrade := kmsg.NewPtrUpdateFeaturesRequest()
	upgrade.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{
		{Feature: formats.Feature, MaxVersionLevel: formats.LevelOf(formats.SchemaOptions), UpgradeType: 1},
	}
	s.ask(testkit.Superuser, forClients, upgrade)
	s.Grant(entry("renamer", acl.Allow, acl.All, acl.Topic, "former"))
	const alias = `{"alias":"secret-twin"}`
	s.furnish("PUT /config/former-key", alias)
	s.want(t, "renamer", "PUT /config/former-value", alias, "403")
	s.want(t, "renamer", "GET /subjects/former-key/versions/1", "", "403")
	s.want(t, "renamer", "GET /schemas/ids/1?subject=former-key", "", "403")
	s.want(t, "renamer", "POST /subjects/former-key/versions", otherSchema, "403")
	s.want(t, "renamer", "GET /schemas?aliases=true", "", "200 []")
	if got := s.want(t, "writer", "GET /subjects/former-key/versions", "", "403"); strings.Contains(got, "secret") {
		t.Errorf("a denial names the subject behind an alias: %s", got)
	}
	s.furnish("PUT /mode/:.frozen:secret-twin", `{"mode":"READONLY"}`)
	s.Grant(entry("configurer", acl.Allow, acl.AlterConfigs, acl.Cluster, "kafka-cluster"))
	s.want(t, "configurer", "DELETE /mode/:.frozen:", "", "200")
	s.want(t, "configurer", "DELETE /mode/:.frozen:?recursive=true", "", "403")
}

func (s *registryScene) imports(t *testing.T) {
	s.Grant(entry("pusher", acl.Allow, acl.All, acl.Topic, "t-*"))
	s.furnish("PUT /mode/t-imported", `{"mode":"IMPORT"}`)
	s.want(t, "pusher", "POST /subjects/t-imported/versions", `{"schema":"\"long\"","id":2147483647}`, "403")
}

func (s *registryScene) schemaLog(t *testing.T) {
	for _, u := range append(eachRight(true), user{rights: onC(acl.ClusterAction)}) {
		s.Grant(u.acls()...)
		want := kerrors.ClusterAuthorizationFailed
		if u.lacks(needs(onC(acl.ClusterAction))) == nil {
			want = kerrors.InvalidRequest
		}
		for _, listener := range []string{forClients, forBrokers} {
			wantCode(t, u.String(), s.ask(u.String(), listener, &wire.SchemaLogRequest{}).(*wire.SchemaLogResponse).ErrorCode, want)
		}
	}
}

func (s *registryScene) observed(t *testing.T) {
	if _, err := s.Admin().AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "authorizer.mode", Value: new("observe")}}); err != nil {
		t.Fatal(err)
	}
	testkit.Until(t, "observe mode", func() bool { return s.call("newcomer", "GET /schemas/ids/1", "")[:3] == "200" })
	s.want(t, "newcomer", "POST /subjects/observed-value/versions", otherSchema, "200")
	s.want(t, "newcomer", "PUT /mode/observed-value?force=true", `{"mode":"IMPORT"}`, "403")
	s.want(t, "newcomer", "PUT /config", `{"compatibility":"NONE"}`, "403")
}

func (s *registryScene) audited(t *testing.T) {
	// Both are refused, which only the audit log must show here.
	_, _ = s.Admin().DeleteTopics(t.Context(), wire.SchemasTopic)
	_, _ = s.Admin().AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "cleanup.policy", Value: new("delete")}}, wire.SchemasTopic)
	for _, parts := range [][]string{
		{`"event":"change","result":"POLICY_VIOLATION"`, `"api":"DeleteTopics"`, `"resource":"_schemas"`},
		{`"event":"change","result":"POLICY_VIOLATION"`, `"resource":"_schemas"`, "cleanup.policy"},
		{`"event":"change","result":"ok"`, "CN=writer", `"api":"RegisterSchema"`, `"resource":"t-new"`, "version 1 with id"},
		{`"event":"denial","result":"denied"`, "CN=writer", `"listener":"schema.registry.listener"`, `"resource":"shared"`},
		{`"event":"denial","result":"observed"`, "CN=newcomer", `"operation":"Write"`, `"resource":"observed"`},
	} {
		testkit.Until(t, fmt.Sprint("a line with ", parts), func() bool {
			text, _ := os.ReadFile(s.audit)
			return slices.ContainsFunc(strings.Split(string(text), "\n"), func(line string) bool {
				return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
			})
		})
	}
}
