package incidents

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/consumer/effect"
	"github.com/tidemark-io/tidemark/consumer/quarantine"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

// execute runs statements in a SQLite database of the site.
func (s *site) execute(file string, statements ...string) {
	s.t.Helper()
	db, err := effect.OpenSQLite(s.path(file))
	s.must(err)
	defer db.Close()
	for _, statement := range statements {
		_, err := db.ExecContext(s.t.Context(), statement)
		s.must(err)
	}
}

// inboxRow returns the statement with which an application notes an event. It has the columns of the first release.
func inboxRow(group, id, topic string, offset int) string {
	return fmt.Sprintf(`INSERT INTO tidemark_inbox (scope, event_id, entity, sequence, topic, part, off, generation, applied_ms)
		VALUES ('%s', '%s', '', 0, '%s', 0, %d, 1, %d)`, group, id, topic, offset, time.Now().Add(-time.Hour).UnixMilli())
}

// createAnew deletes a topic of one partition, and creates it again.
func (s *site) createAnew(topic string) {
	_, err := s.adm.DeleteTopic(s.t.Context(), topic)
	s.must(err)
	s.await("the topic anew", func() bool {
		_, err := s.adm.CreateTopic(s.t.Context(), 1, 1, nil, topic)
		return err == nil
	})
	s.awaitLeaders(topic, 1)
}

func TestTheLedgerOfADeletedTopicDoesNotCountForItsSuccessor(t *testing.T) {
	onOne(t, func(s *site) {
		topic, g := s.topic("t", 1), s.name("g")
		s.send(topic, ids("old", 10))
		s.consume(g, topic, 10)
		s.tm("outbox init sqlite:inbox.db --inbox").wants(0)
		for offset, id := range ids("old", 10) {
			s.execute("inbox.db", inboxRow(g, id, topic, offset))
		}
		sources := []string{effects(g), "--effects sqlite:inbox.db"}
		for _, source := range sources {
			s.both("lines %s --once %s", g, source).wants(0)
		}

		s.createAnew(topic)
		s.send(topic, ids("new", 8))
		s.commit(g, topic, 1, 8)
		s.both("lines %s --once %s", g, effects(g)).wants(3, `other records`, `reaches up to offset 10, and the log ends at 8`)
		s.send(topic, ids("newer", 2))
		s.commit(g, topic, 1, 10)
		for _, source := range sources {
			s.both("lines %s --once %s", g, source).wants(3, `other records`, `"old0" at offset 0`)
		}
	})
}

func TestAnInboxWithTopicIDsIsComparedWithTheLogToo(t *testing.T) {
	onOne(t, func(s *site) {
		topic, g := s.topic("t", 1), s.name("g")
		s.send(topic, []string{"7"})
		s.commit(g, topic, 1, 1)
		listed, err := s.adm.ListTopics(s.t.Context(), topic)
		s.must(err)
		present := types.UUID(listed[topic].ID).String()
		s.tm("outbox init sqlite:inbox.db --inbox").wants(0)
		s.execute("inbox.db", inboxRow(g, "7", topic, 0))
		lines := func(id, topicID string) answer {
			s.execute("inbox.db", fmt.Sprintf(`UPDATE tidemark_inbox SET event_id = '%s', source = '/topics/%s', topic_id = '%s'`, id, topic, topicID))
			return s.tm("lines %s --once --effects sqlite:inbox.db", g)
		}
		lines("7", present).wants(0)
		lines("lost with the end of the log", present).wants(3, `other records`)
		lines("7", types.UUID{1}.String()).wants(3)

		s.execute("inbox.db", fmt.Sprint("UPDATE tidemark_inbox SET applied_ms = ", time.Now().UnixMilli()))
		lines("made by the application", present).wants(0)
		lines("made by the application", "").wants(3, `fill the column topic_id`)
	})
}

func TestTheLedgerOfADeletedGroupDoesNotCountForAnother(t *testing.T) {
	onOne(t, func(s *site) {
		topic, g := s.topic("t", 1), s.name("g")
		s.send(topic, ids("a", 1))
		s.commit(g, topic, 1, 1)
		for writer, code := range map[string]int{g: 0, "gone": 3} {
			s.write("done", fmt.Sprintf(`{"id":"a0","topic":%q,"partition":0,"offset":0,"group":%q}`+"\n", topic, writer))
			s.both("lines %s --once --effects done", g).wants(code)
			s.both("reconcile %s --effects done --group %s", topic, g).wants(code)
		}
	})
}

func TestAnEventThatAnInboxTookForARepeatHasNoEffect(t *testing.T) {
	event := func(source, value string) func(*kgo.Record) {
		return func(r *kgo.Record) {
			r.Value = []byte(value)
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "ce_source", Value: []byte(source)})
		}
	}
	onOne(t, func(s *site) {
		s.tm("outbox init sqlite:inbox.db --inbox").wants(0)
		for _, second := range []struct {
			name, source, value string
			applied             bool
			code                int
			says                string
		}{
			{name: "repeat", source: "/shop", value: "one", says: `TWICE +1$`},
			{name: "source", source: "/app", value: "one", code: 2, says: `NO EFFECT +1\n.* differ in source or value`},
			{name: "value", source: "/shop", value: "two", code: 2, says: `NO EFFECT +1$`},
			{name: "both-applied", source: "/app", value: "two", applied: true, says: `effects +2  done`},
		} {
			topic, g := s.topic(second.name, 1), s.name(second.name)
			s.send(topic, []string{"7"}, event("/shop", "one"))
			s.send(topic, []string{"7"}, event(second.source, second.value))
			s.commit(g, topic, 1, 2)
			s.execute("inbox.db", inboxRow(g, "7", topic, 0))
			if second.applied {
				shared := effect.SharedID("7", second.source)
				s.execute("inbox.db", inboxRow(g, shared, topic, 1),
					fmt.Sprintf(`UPDATE tidemark_inbox SET source = '%s' WHERE event_id = '%s'`, second.source, shared))
			}
			s.tm("lines %s --once --effects sqlite:inbox.db", g).wants(second.code)
			s.tm("reconcile %s --sent %[1]s.sent --effects sqlite:inbox.db --group %s", topic, g).wants(second.code, second.says)
		}
	})
}

func TestAnOutboxThatDoesNotPublishDoesNotPass(t *testing.T) {
	onOne(t, func(s *site) {
		topic := s.topic("t", 1)
		row := func(id string, status, offset int) string {
			return fmt.Sprintf(`INSERT INTO tidemark_outbox (scope, event_id, topic, lane, value_null, headers, created_ms, status, part, off)
				VALUES ('', '%s', '%s', 'k', 0, '{}', 1766000000000, %d, 0, %d)`, id, topic, status, offset)
		}
		s.tm("outbox init sqlite:shop.db").wants(0)
		// The service has passed on the header of the event that it handled, and the publisher has added its own.
		s.send(topic, []string{"child"}, func(r *kgo.Record) {
			r.Headers = append([]kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: []byte("parent")}}, r.Headers...)
		})
		s.execute("shop.db", row("child", 2, 0))
		s.both("reconcile %s --sent sqlite:shop.db", topic).wants(0)
		s.execute("shop.db", row("big", 3, -1), row("behind", 0, -1))
		s.tm("reconcile %s --sent sqlite:shop.db", topic).wants(2, `POISON +1\n  big:`, `IN OUTBOX +1\n  behind:`, `outbox status`)
	})
}

func TestIdsThatAreNoTextAreNotCalledLost(t *testing.T) {
	onOne(t, func(s *site) {
		topic := s.topic("t", 1)
		s.send(topic, []string{"00FF10"})
		s.execute("shop.db", "CREATE TABLE sends (id BLOB)", "INSERT INTO sends VALUES (x'00ff10')")
		compare := func(column string) answer {
			return s.tm("reconcile %s --sent sqlite:shop.db --sent-query 'SELECT %s AS id FROM sends'", topic, column)
		}
		compare("id").wants(1, `no text \(hex 00ff10\)`).lacks("LOST")
		compare("hex(id)").wants(0)
	})
}

func TestReconcileCountsWhatTheInboxHasPruned(t *testing.T) {
	onOne(t, func(s *site) {
		topic, g := s.topic("t", 1), s.name("g")
		s.send(topic, ids("a", 10))
		s.commit(g, topic, 1, 10)
		s.tm("outbox init sqlite:inbox.db --inbox").wants(0)
		for offset, id := range ids("a", 10) {
			s.execute("inbox.db", inboxRow(g, id, topic, offset))
		}
		s.expire(topic, 4)
		s.pruneInbox("inbox.db", g)
		compare := func() answer {
			return s.both("reconcile %s --sent %[1]s.sent --effects sqlite:inbox.db --group %s", topic, g)
		}
		compare().wants(0, `pruned +6 `)
		s.send(topic, []string{"skipped"})
		s.commit(g, topic, 1, 11)
		compare().wants(2, `NO EFFECT +1\n  skipped:`)
	})
}

func (s *site) pruneInbox(file, group string) {
	db, err := effect.OpenSQLite(s.path(file))
	s.must(err)
	defer db.Close()
	store, err := effect.Open(s.t.Context(), db, effect.SQLite, effect.Options{Scope: group})
	s.must(err)
	_, err = store.Prune(s.t.Context(), time.Now(), 100)
	s.must(err)
}

func TestReconcileFindsIdsBehindTheIdOfAJSONSchema(t *testing.T) {
	onOne(t, func(s *site) {
		topic := s.topic("t", 1)
		s.send(topic, ids("a", 3), withoutID, func(r *kgo.Record) {
			r.Value = []byte(strings.Repeat("\x00", 4) + "\x07" + fmt.Sprintf(`{"no":%q}`, r.Key))
		})
		s.both("reconcile %s --sent %[1]s.sent --id json:no", topic).wants(0, `records of 3 ids`)
	})
}

func TestARedrivenRecordIsNotDoneUntilItIsApplied(t *testing.T) {
	onOne(t, func(s *site) {
		topic, aside, g := s.topic("t", 1), s.topic("aside", 1), s.name("g")
		s.send(topic, []string{"good", "bad"})
		s.consume(g, topic, 2, "bad")
		s.send(aside, []string{"bad"}, func(r *kgo.Record) {
			r.Headers = quarantine.Append(r.Headers, quarantine.Origin{Topic: topic, Offset: 1, Group: g, QuarantinedMs: time.Now().UnixMilli()})
		})
		s.tm("quarantine redrive %s --all --yes", aside).wants(0)
		compare := func() answer {
			return s.tm("reconcile %s %s --effects topic:%s --group %s", topic, effects(g), aside, g)
		}
		compare().wants(3, `IN HAND +1\n  bad: redriven to \S+/0:2`)
		s.consume(g, topic, 1)
		compare().wants(0, `2  done`)
	})
}
