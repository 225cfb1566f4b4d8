package permissions

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/protocol/apis"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// route is an API in a version on a listener.
type route struct {
	listener     string
	key, version int16
}

func (r route) String() string {
	return fmt.Sprintf("%s v%d on %s", kmsg.NameForKey(r.key), r.version, r.listener)
}

// advertised returns the routes of a node, in order.
func (s *scene) advertised() (all []route) {
	for _, l := range listeners {
		for _, k := range s.ask(testkit.Superuser, l, &kmsg.ApiVersionsRequest{}).(*kmsg.ApiVersionsResponse).ApiKeys {
			api, _ := apis.ByKey(k.ApiKey)
			for v := max(k.MinVersion, api.Min); v <= k.MaxVersion; v++ {
				all = append(all, route{l, k.ApiKey, v})
			}
		}
	}
	return all
}

func (q *request) key() int16 { return q.build(0, things{}).Key() }

func (q *request) name() string { return strings.TrimSpace(kmsg.NameForKey(q.key()) + " " + q.variant) }

func (q *request) covers(r route) bool {
	return r.key == q.key() && (q.on == nil || slices.Contains(q.on, r.listener)) &&
		(q.versions == [2]int16{} || r.version >= q.versions[0] && r.version <= q.versions[1])
}

// users returns who sends a request on a route. The users with a single right take part in the newest version.
func (q *request) users(r route) []user {
	users := borderline(q.needs)
	if api, _ := apis.ByKey(r.key); r.version == api.Max {
		users = append(users, eachRight(false)...)
	}
	users = append(users, eachRight(true)...)
	if q.deletes { // creating the topic again takes long
		served := 0
		users = slices.DeleteFunc(users, func(u user) bool {
			if u.lacks(q.needs) == nil {
				served++
				return served > 3
			}
			return false
		})
	}
	return users
}

// run sends the requests to one system, and keeps the answers.
type run struct {
	*scene
	system  rig.System
	answers map[string]string // by what was asked
}

func TestEachRouteNeedsItsPermissions(t *testing.T) {
	runs := map[rig.System]*run{}
	testkit.OnEach(t, func(t *testing.T, system rig.System) {
		r := &run{start(t, system, rig.NodeSpec{}).furnish(), system, map[string]string{}}
		runs[system] = r
		requests, routes := allRequests(), r.advertised()
		r.grantAll(requests)
		for _, at := range routes {
			login := at.key == int16(kmsg.SASLHandshake) || at.key == int16(kmsg.SASLAuthenticate) // before there is a principal
			if system == rig.Tidemark && !login && !slices.ContainsFunc(requests, func(q request) bool { return q.covers(at) }) {
				t.Errorf("%v is served, but has no case in cases_test.go", at)
			}
		}
		for _, q := range requests {
			t.Run(q.name(), func(t *testing.T) {
				own := slices.DeleteFunc(slices.Clone(routes), func(at route) bool { return !q.covers(at) })
				if len(own) == 0 && (system == rig.Tidemark || !q.plugIn) {
					t.Error("no listener serves this request")
				}
				for _, at := range own {
					if system == rig.Tidemark || !failsOnKafka(at) {
						r.check(t, &q, at)
					}
				}
			})
		}
		t.Run("internal topics of a streams group", r.checkInternalTopics)
		t.Logf("%d routes, %d answers", len(routes), len(r.answers))
		r.keep(t)
	})
	if len(runs) == 2 {
		compare(t, runs[rig.Tidemark].answers, runs[rig.Kafka].answers)
	}
}

// failsOnKafka reports whether Kafka advertises a route, but has no handler for it.
func failsOnKafka(at route) bool {
	return at.listener == forControllers && (at.key == int16(kmsg.DescribeDelegationToken) || at.key == int16(kmsg.DescribeUserSCRAMCredentials))
}

// keep writes the answers where -artifacts keeps them.
func (r *run) keep(t *testing.T) {
	text, err := json.MarshalIndent(r.answers, "", " ")
	if err == nil {
		err = os.WriteFile(filepath.Join(t.ArtifactDir(), "answers.json"), text, 0o644)
	}
	if err != nil {
		t.Error(err)
	}
}

func (r *run) grantAll(requests []request) {
	users := map[string]user{owner.String(): owner}
	for _, q := range requests {
		for _, u := range slices.Concat(borderline(q.needs), eachRight(true), eachRight(false)) {
			users[u.String()] = u
		}
	}
	var entries []kmsg.CreateACLsRequestCreation
	for _, name := range slices.Sorted(maps.Keys(users)) {
		entries = append(entries, users[name].acls()...)
	}
	r.Grant(entries...)
}

// send returns the answer to a request about some things, and keeps it for the comparison.
func (r *run) send(q *request, at route, u user, about ...things) (kmsg.Response, answer) {
	req := q.build(at.version, about...)
	req.SetVersion(at.version)
	resp := r.ask(u.String(), at.listener, req)
	a := r.answerOf(resp)
	r.answers[fmt.Sprintf("%s: %v by %v about %v", q.name(), at, u, each(about, func(it things) string { return it.topic }))] = a.String()
	return resp, a
}

func (r *run) check(t *testing.T, q *request, at route) {
	for _, u := range q.users(at) {
		about := r.ours
		if q.deletes {
			about = r.doomed
		}
		resp, a := r.send(q, at, u, about)
		if q.deletes && len(a.denials) == 0 {
			r.restore()
		}
		missing := u.lacks(q.needs)
		if q.betweenBrokers && at.listener == forClients && r.system == rig.Tidemark {
			missing = q.needs[0]
		}
		if problem := q.judge(missing, resp, a); problem != "" {
			t.Fatalf("%v, sent by %v, %s:\n%v", at, u, problem, a)
		}
	}
	if q.needs != nil {
		r.checkSecrecy(t, q, at)
	}
	if q.entries {
		r.checkEntries(t, q, at)
	}
}

// judge returns what is wrong with an answer to a user who lacks a need, or none.
func (q *request) judge(missing need, resp kmsg.Response, a answer) string {
	shown := q.shows == nil || q.shows(resp, a)
	switch {
	case missing == nil && (len(a.denials) > 0 || !shown):
		return "is denied although it has all that it needs"
	case missing == nil:
		return ""
	case q.shows != nil && slices.Equal(missing, q.needs[len(q.needs)-1]):
		if shown {
			return fmt.Sprintf("is served without %v", missing)
		}
		return ""
	case len(a.denials) == 0:
		return fmt.Sprintf("is served without %v", missing)
	}
	if want := cmp.Or(q.denial, missing[0].on.Denial()); slices.ContainsFunc(a.denials, func(c kerrors.Code) bool { return c != want }) {
		return "is not denied with " + want.Name()
	}
	return ""
}

// checkSecrecy: a forbidden name gets the same answer whether it exists or not, and no answer has a
// forbidden name that the client has not sent.
func (r *run) checkSecrecy(t *testing.T, q *request, at route) {
	req := q.build(at.version, r.theirs)
	req.SetVersion(at.version)
	sent := string(req.AppendTo(nil))
	resp, there := r.send(q, at, owner, r.theirs)
	for _, name := range []string{r.theirs.topic, r.theirs.group, r.theirs.txn} {
		if !strings.Contains(sent, name) && strings.Contains(string(resp.AppendTo(nil)), name) {
			t.Errorf("%v tells the name %s:\n%v", at, name, there)
		}
	}
	if strings.Contains(sent, string(r.theirs.id[:])) {
		return // as in Kafka, an unknown id has an error of its own
	}
	_, gone := r.send(q, at, owner, r.theirsMissing)
	if strings.ReplaceAll(gone.String(), "-gone", "-here") != there.String() {
		t.Errorf("%v tells whether a forbidden name exists:\n%v\nand if not:\n%v", at, there, gone)
	}
}

// checkEntries: a forbidden entry is denied, and the others get the answer that they get alone.
func (r *run) checkEntries(t *testing.T, q *request, at route) {
	_, alone := r.send(q, at, owner, r.ours)
	_, mixed := r.send(q, at, owner, r.ours, r.theirs)
	if len(alone.denials) != 0 || len(mixed.denials) != 1 || slices.ContainsFunc(alone.lines, func(l string) bool { return !slices.Contains(mixed.lines, l) }) {
		t.Errorf("%v answers for an allowed and a forbidden entry:\n%v\nand for the allowed one alone:\n%v", at, mixed, alone)
	}
	if at.key != int16(kmsg.Metadata) || at.version >= 4 { // earlier ones would create the topic
		r.send(q, at, owner, r.oursMissing)
	}
}
