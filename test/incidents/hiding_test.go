package incidents

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// question is a judging command whose true exit code is known.
type question struct {
	name  string
	truth int
	// asks are the requests whose answers it depends on.
	asks []kmsg.Key
	// ask calls hide when the part begins that must cope with what is hidden.
	ask func(hide func(...func(kmsg.Response))) answer
}

// TestHiddenPartsGiveTheTrueVerdictOrUndecided asks each judging command about a healthy and about a
// damaged topic, while random parts of the cluster's answers are refused or silently left out.
func TestHiddenPartsGiveTheTrueVerdictOrUndecided(t *testing.T) {
	t.Parallel()
	v := newVeil(t)
	args := []string{"--set", "advertised.listeners=PLAINTEXT://" + v.listener.Addr().String()}
	for _, setting := range settings {
		args = append(args, "--set", setting)
	}
	go v.serve(testkit.StartServer(t, "", args...).Bootstrap())
	s := newSite(t, v.listener.Addr().String())
	s.awaitCluster(1)
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for _, q := range append(append(questionsAbout(s, false), questionsAbout(s, true)...), transactionQuestions(s)...) {
		q.ask(v.draw).wants(q.truth)
		v.draw()
		undecided := 0
		for round := range len(q.asks) + 4 {
			hidden, edits := hiding(random, q.asks, round)
			a := q.ask(func(always ...func(kmsg.Response)) { v.draw(append(always, edits...)...) })
			v.draw()
			if a.code == 3 && a.matches("UNDECIDED: not seen: .") {
				undecided++
			} else if a.code != q.truth {
				t.Errorf("%s without %v: exit code %d, want %d or UNDECIDED\n%s", q.name, hidden, a.code, q.truth, a.out)
			}
		}
		if undecided == 0 {
			t.Errorf("%s: nothing that was hidden has mattered", q.name)
		}
	}
}

// hiding picks what to hide. The first rounds go through the ways one by one, and later ones mix them.
func hiding(random *rand.Rand, asks []kmsg.Key, round int) (names []string, edits []func(kmsg.Response)) {
	ways := len(asks) + 2
	for way := range ways {
		if way != round && (round < ways || random.IntN(3) > 0) {
			continue
		}
		switch way {
		case len(asks):
			names, edits = append(names, "coordinators"), append(edits, withoutCoordinators)
		case len(asks) + 1:
			names, edits = append(names, "rights"), append(edits, withoutRights)
		default:
			cause := []*kerr.Error{kerr.UnknownServerError, kerr.TopicAuthorizationFailed}[random.IntN(2)]
			which := 1 + 2*random.IntN(2)
			names = append(names, fmt.Sprintf("%s (%s, parts %b)", asks[way].Name(), cause.Message, which))
			edits = append(edits, refusing(asks[way], cause.Code, which))
		}
	}
	return names, edits
}

// questionsAbout sets up a topic whose group has applied all events, or one whose group has lost
// some and has others to read.
func questionsAbout(s *site, damaged bool) []question {
	stem, read, truth := "healthy", 40, 0
	if damaged {
		stem, read, truth = "damaged", 10, 2
	}
	group, lagging, topic, old := s.name(stem), s.name(stem+"-old"), s.topic(stem, 1), s.topic(stem+"-old", 2)
	s.send(topic, ids("a", 40))
	s.consume(group, topic, read)
	s.send(old, ids("a", 40), func(r *kgo.Record) { r.Timestamp = time.Now().Add(-time.Hour) })
	s.consume(lagging, old, read)
	s.tm("evidence take %s --topic %s %s", stem, topic, effects(group)).wants(0)
	s.tm("offsets %s --save %s.position --group %s", topic, stem, group).wants(0)
	s.expire(topic, 20)

	logs := []kmsg.Key{kmsg.ListOffsets, kmsg.OffsetForLeaderEpoch, kmsg.DescribeConfigs, kmsg.Fetch}
	groups := append([]kmsg.Key{kmsg.ListGroups, kmsg.OffsetFetch, kmsg.FindCoordinator, kmsg.DescribeGroups, kmsg.DescribeTopicPartitions}, logs...)
	return []question{
		{"evidence diff, " + stem, truth, append([]kmsg.Key{kmsg.DescribeQuorum}, groups...), func(hide func(...func(kmsg.Response))) answer {
			dir := s.t.TempDir()
			hide()
			s.tm("evidence take %s --topic %s %s", dir, topic, effects(group))
			return s.tm("evidence diff %s %s", stem, dir)
		}},
		{"change retention, " + stem, truth, groups, func(hide func(...func(kmsg.Response))) answer {
			dir := s.t.TempDir()
			s.tm("change plan retention %s --dir %s --set retention.ms=60000 "+fast, old, dir)
			hide()
			return s.tm("change run %s --wait 1ms", dir) // only the step "check"
		}},
		{"offsets --from, " + stem, truth, logs, func(hide func(...func(kmsg.Response))) answer {
			hide()
			return s.tm("offsets %s --from %s.position", topic, stem)
		}},
	}
}

// transactionQuestions opens a transaction. It hangs if all coordinators are there, and none lists it.
func transactionQuestions(s *site) []question {
	topic := s.topic("payments", 1)
	payer := s.client(kgo.TransactionalID("pay"), kgo.TransactionTimeout(14*time.Minute))
	s.must(payer.BeginTransaction())
	s.sendWith(payer, topic, ids("a", 1))
	asks := []kmsg.Key{kmsg.ListOffsets, kmsg.DescribeProducers, kmsg.ListTransactions, kmsg.DescribeTransactions}
	return []question{
		{"txn list, running", 0, asks, func(hide func(...func(kmsg.Response))) answer { hide(); return s.tm("txn list") }},
		{"txn list, hanging", 2, asks, func(hide func(...func(kmsg.Response))) answer { hide(unlisting); return s.tm("txn list") }},
	}
}
