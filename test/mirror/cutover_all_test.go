package mirror

import (
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

// applyFixes runs the commands that an answer prints under its obstacles. Their quotes only protect wildcards.
func (s *site) applyFixes(listed answer) {
	s.t.Helper()
	for _, command := range regexp.MustCompile(`(?m)^     tidemark (.*)`).FindAllStringSubmatch(listed.out, -1) {
		s.tm("%s", strings.ReplaceAll(command[1], "'", "")).wants(0)
	}
}

// An open cluster moves to a secured one and back. Only what the plans print is typed, and no run stops.
func TestAWholeClusterMovesAndReturnsWithThePrintedCommands(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{Security: &rig.Security{Nodes: rig.Plaintext}, Listeners: []rig.Listener{{Protocol: rig.SASLPlaintext}}})
	s.old.CreateTopic("orders", 2)
	s.old.CreateTopic("audit", 1)
	producer := s.old.Client(testkit.Superuser, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
	s.commit(s.old, "billing", "orders", 1)
	s.tm("acl allow eve --consume orders").wants(0)
	s.tm("acl deny shop --produce audit --yes").wants(0)
	s.run(".*")

	const plan = "change plan %s --quiet 2s --watch 0s"
	s.tm(plan, "cutover").wants(0)
	listed := s.tm(plan, "cutover").wants(0, "of audit, orders from old", "Allowed loss: none", "ACLS", "CONNECT", "NO COMMIT: billing")
	s.applyFixes(listed)
	s.tm(plan, "cutover").wants(0, "User:app").lacks("^     tidemark")
	run := s.start("change run --all --confirm --from-end billing")
	testkit.Until(t, "the name of the overlooked producer", func() bool {
		s.must(producer.ProduceSync(t.Context(), &kgo.Record{Topic: "audit"}).FirstErr())
		return answer{out: run.Log()}.matches(`producer ID \d+ +wrote .* audit`) || !run.Running()
	})
	testkit.Until(t, "the end of the cutover", func() bool { return !run.Running() })
	answer{t: t, out: run.Log()}.wants(0, "^Now stop the consumers", "wrote .* audit", "^Now start", "cutover is complete")
	s.tm("change status --format json").wants(0, `"client": "producer ID`)
	s.wantCommits(s.fresh, "billing", "orders", map[int32]int64{0: 1, 1: 1})

	back := s.start("mirror back")
	s.send(s.fresh, "orders", "new")
	s.fresh.CreateTopic("born-here", 1)
	s.tm("change plan rollback --quiet 1ms --watch 0s").wants(0, "LEFT OUT: born-here$", "^Nothing has been changed", "--all --confirm").
		lacks(" fix$")
	s.tm("change run --confirm").wants(0).lacks("Nothing has been changed")
	s.tm("change run --all").wants(0, "rollback is complete")
	s.tm("consume orders --context old --exit-at-end").wants(0, "^new")
	s.send(s.old, "orders", "home")
	testkit.Until(t, "mirror back to notice the rollback", func() bool { return strings.Contains(back.Log(), "after a rollback") })
	answer{t: t, out: back.Log()}.lacks("LATE")
	s.tm("change plan rollback").wants(4, "no cutover to roll back")
}

func TestACutoverOfAllTopicsStopsAtOneThatWasCreatedSinceItsPlan(t *testing.T) {
	t.Parallel()
	s := mirrorOf(t, "orders")
	s.tm("change plan cutover %s", briefly).wants(0).lacks("OBSTACLE")
	s.old.CreateTopic("late", 1)
	s.tm("change run --all --confirm").wants(2, "LEFT OUT: late$", "^Nothing has been changed")
	s.tm("change abort").wants(0, "Nothing was changed")
}

func TestAResumeAcceptsWhatThePlanListedAndTheLossIsReported(t *testing.T) {
	t.Parallel()
	s := mirrorOf(t, "orders")
	s.tm("quota set --user shop producer_byte_rate=1000000 --yes --context old").wants(0)
	s.tm("change plan cutover %s", briefly).wants(0, "QUOTAS", "--resume")
	s.tm("change run --all --resume unused").wants(0)
	s.send(s.old, "orders", "late")
	s.tm("change plan rollback %s", briefly).wants(0, "LOSS")
	s.tm("change run --all").wants(2, "LATE 1")
	s.tm("change plan rollback %s", briefly).wants(0, "LOSS")
	s.tm("change run --all --resume known").wants(0, "miss up to 1 record")
}
