package incidents

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/consumer"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
	"github.com/tidemark-io/tidemark/internal/testkit/streamsapp"
)

// healthySite is a cluster with logins and ACLs, on which all is well. In a command, these names
// stand for its parts. The first four are each a topic and the group that reads it, with the
// ledgers NAME.sent and NAME.done.
//
//	{busy}        is written and read all the time
//	{trimmed}     the same, and its oldest records are deleted all the time
//	{aged}        was read to its end, and retention has deleted all of it
//	{idle}        was read to its end, and its group has no members; {twin} has the same records
//	{paid}        is a topic that gets one transaction after the other
//	{jobs}        is the topic of the busy queue {workers}; the queue {resting} has no workers
//	{streams}     is a streams group that runs
//	{quarantine}  is a quarantine topic whose records were all handled
//	pruned.db     is the inbox of {idle} and {aged}, whose rows were all pruned
//	cluster.yaml  declares {busy}, and the user of {app} with its password
//	{open}        is an open transaction and its topic, and {taker} a queue of {twin}; see prepareDisturbance
//	{disk}        is the data directory of node 1
//	{avro}        is a topic that order.avsc can read, with the schemas of the registry at {registry}
//	{new}         is a path that does not exist yet, and {plan} the flags of a change in it
//	{app}         logs in as a user who may read {busy}, {idle}, {jobs} and {quarantine}, and no more
type healthySite struct {
	*site
	admin string // the flag that logs in with all rights
	names *strings.Replacer
}

func newHealthySite(t *testing.T, system rig.System) *healthySite {
	nodes := 3
	if system == rig.Kafka {
		nodes = 1
	}
	k := testkit.Start(t, rig.Spec{
		System: system, Nodes: rig.Combined(nodes), Security: &rig.Security{}, Listeners: []rig.Listener{{Protocol: rig.SASLSSL}},
		// A busy machine must not make the cluster sick.
		Settings: append(settingsOf(nodes), "broker.session.timeout.ms=60000", "log.initial.task.delay.ms=1000",
			fmt.Sprint("default.replication.factor=", nodes)),
	})
	s := newSite(t, k.Bootstrap(), k.Login(testkit.Superuser).Options()...)
	s.awaitCluster(nodes)
	h := &healthySite{site: s, admin: "--command-config " + k.ConfigOf(testkit.Superuser)}
	s.flags = strings.Fields("--timeout 2m " + h.admin) // for the commands that set the scene
	h.startBusy("busy", 3)
	h.startBusy("trimmed", 1)
	h.startTrimming()
	h.startTransactions()
	h.startQueues()
	h.startStreams()
	h.addFinished()
	names := []string{"{app}", "--command-config " + k.AddUser("app"), "{disk}", k.Nodes[0].Dir}
	for _, stem := range strings.Fields("busy trimmed aged idle twin paid jobs workers resting streams quarantine open taker") {
		names = append(names, "{"+stem+"}", s.name(stem))
	}
	h.names = strings.NewReplacer(append(names, h.addAvroTopic()...)...)
	var rights []kmsg.CreateACLsRequestCreation
	for _, stem := range strings.Fields("busy idle jobs quarantine") {
		rights = append(rights, testkit.ACLs("app", kmsg.ACLResourceTypeTopic, s.name(stem), kadm.OpRead)...)
	}
	for _, group := range []string{s.name("busy"), s.name("idle"), s.name("workers"), "tidemark.quarantine." + s.name("quarantine")} {
		rights = append(rights, testkit.ACLs("app", kmsg.ACLResourceTypeGroup, group, kadm.OpRead)...)
	}
	k.Grant(rights...)
	declared := fmt.Sprintf("topics: {%s: {partitions: 3}}\nusers: {app: {passwordFile: app.password}}\nacls: [allow app --consume %[1]s]", s.name("busy"))
	s.must(os.WriteFile(s.path("cluster.yaml"), []byte(declared), 0o600))
	s.must(os.WriteFile(s.path("app.password"), []byte(rig.PasswordOf("app")), 0o600))
	s.until("all replicas in sync", "cluster describe")
	s.flags = s.flags[:2]
	return h
}

// newSiteInTransition returns a cluster whose clients all log in, and which only observes their rights. It has one
// replica of everything, and a second broker.
func newSiteInTransition(t *testing.T) *healthySite {
	k := testkit.Start(t, rig.Spec{
		Nodes: []rig.NodeSpec{{}, {Roles: rig.Broker}}, Security: &rig.Security{},
		Settings: append(settingsOf(1), "broker.session.timeout.ms=60000", "security.transition=true", "authorizer.mode=observe"),
	})
	s := newSite(t, k.Bootstrap(), k.Login(testkit.Superuser).Options()...)
	s.awaitCluster(2)
	s.flags = []string{"--timeout", "2m"}
	h := &healthySite{site: s, admin: "--command-config " + k.ConfigOf(testkit.Superuser), names: strings.NewReplacer()}
	topic := s.name("orders")
	_, err := s.adm.CreateTopic(t.Context(), 2, 1, nil, topic)
	s.must(err)
	s.awaitLeaders(topic, 2)
	s.tm("--command-config %s consume %s --from start -e", k.AddUser("app"), topic).wants(0)
	return h
}

// prepareDisturbance sets the scene of disturbingRows.
func (h *healthySite) prepareDisturbance() {
	topic := h.topic("open", 1)
	payer := h.client(kgo.TransactionalID(topic), kgo.TransactionTimeout(14*time.Minute))
	h.must(payer.BeginTransaction())
	h.sendWith(payer, topic, ids("a", 1))
	h.until("^"+h.name("twin"), "%s queue reset %s --topic %s --to start --yes", h.admin, h.name("taker"), h.name("twin"))
}

// note adds a line for each record to a ledger.
func (s *site) note(ledger, outcome string, records ...*kgo.Record) {
	var lines []byte
	for _, r := range records {
		lines = fmt.Appendf(lines, `{"id":%q,"topic":%q,"partition":%d,"offset":%d,"outcome":%q,"at_ms":%d}`+"\n",
			r.Key, r.Topic, r.Partition, r.Offset, outcome, time.Now().UnixMilli())
	}
	f, err := os.OpenFile(s.path(ledger), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.Write(lines)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		s.t.Error(err)
	}
}

// feed writes an event to each partition in turn, until the test ends.
func (s *site) feed(topic string) {
	cl, n := s.client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner())), 0
	s.often(func(ctx context.Context) {
		n++
		id := fmt.Append(nil, "e", n)
		r := &kgo.Record{Topic: topic, Key: id, Value: []byte("{}"), Headers: []kgo.RecordHeader{{Key: consumer.HeaderEventID, Value: id}}}
		if cl.ProduceSync(ctx, r).FirstErr() == nil {
			s.note(topic+".sent", "acked", r)
		}
	})
}

// follow reads a topic in the group of its name until stop is called. It commits what it has noted as done.
func (s *site) follow(topic string) (stop func()) {
	cl := s.client(kgo.ClientID(topic), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	stopReading := s.every(func(ctx context.Context) {
		records := cl.PollFetches(ctx).Records()
		s.note(topic+".done", "done", records...)
		for ctx.Err() == nil && cl.CommitRecords(ctx, records...) != nil {
			time.Sleep(100 * time.Millisecond)
		}
	})
	return func() { stopReading(); cl.Close() }
}

// committed returns the commits of the group that has the name of a topic, or none if they cannot be read.
func (s *site) committed(ctx context.Context, topic string) map[int32]kadm.OffsetResponse {
	commits, _ := s.adm.FetchOffsets(ctx, topic)
	return commits[topic]
}

func (h *healthySite) startBusy(stem string, partitions int32) {
	topic := h.topic(stem, partitions)
	h.feed(topic)
	h.follow(topic)
	h.await("commits in "+topic, func() bool { return len(h.committed(h.t.Context(), topic)) == int(partitions) })
}

// startTrimming keeps the last records before the commit, and deletes older ones as retention does.
// Real retention would delete unread records whenever the machine is slow.
func (h *healthySite) startTrimming() {
	const kept = 1000
	topic := h.name("trimmed")
	h.send(topic, ids("early", kept))
	h.await("the commit of "+topic, func() bool { return h.committed(h.t.Context(), topic)[0].At > kept })
	h.often(func(ctx context.Context) {
		if at := h.committed(ctx, topic)[0].At; at > kept {
			below := kadm.Offsets{}
			below.AddOffset(topic, 0, at-kept, -1)
			_, _ = h.adm.DeleteRecords(ctx, below) // the next one makes up for one that fails
		}
	})
}

// often calls do five times a second until the test ends.
func (s *site) often(do func(context.Context)) {
	due := false
	s.every(func(ctx context.Context) {
		due = !due
		if due {
			do(ctx)
		}
	})
}

func (h *healthySite) startTransactions() {
	topic := h.topic("paid", 1)
	cl := h.client(kgo.TransactionalID("pay"), kgo.TransactionTimeout(5*time.Minute))
	pay := func(ctx context.Context) error {
		if err := cl.BeginTransaction(); err != nil {
			return err
		}
		err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr()
		return errors.Join(err, cl.EndTransaction(ctx, kgo.TryCommit))
	}
	h.must(pay(h.t.Context()))
	h.often(func(ctx context.Context) {
		if err := pay(ctx); err != nil && ctx.Err() == nil {
			h.t.Errorf("a transaction failed: %v", err)
		}
	})
}

func (h *healthySite) startQueues() {
	jobs, done := h.topic("jobs", 1), h.topic("done-jobs", 1)
	h.send(done, ids("a", 3))
	h.until("^"+done, "queue reset %s --topic %s --to end --yes", h.name("resting"), done)
	h.until("^"+jobs, "queue reset %s --topic %s --to start --yes", h.name("workers"), jobs)
	h.feed(jobs)
	worker := h.client(kgo.ShareGroup(h.name("workers")), kgo.ConsumeTopics(jobs))
	h.must(worker.PollFetches(h.t.Context()).Err())
	h.every(func(ctx context.Context) { worker.PollFetches(ctx) }) // each poll accepts the records of the last
}

func (h *healthySite) startStreams() {
	group, topic, cl := h.name("streams"), h.topic("clicks", 1), h.client()
	m := &streamsapp.Member{Group: group, ID: "thread-1", Process: "p", Topology: streamsapp.Counting(group, topic)}
	testkit.Await(h.t, "the tasks of "+group, func(ctx context.Context) error {
		if err := m.Send(ctx, cl, m.Heartbeat()); err != nil || len(m.Active) > 0 {
			return err
		}
		return fmt.Errorf("it has none: %v", m.Status)
	})
	h.often(func(ctx context.Context) { _ = m.Send(ctx, cl, m.Heartbeat()) }) // if it loses its place, the commands tell
	h.until(group+" +streams +Stable", "group list")
}

// addFinished adds what does not move.
func (h *healthySite) addFinished() {
	events, written := ids("a", 20), time.Now().Add(-time.Hour)
	atOnce := func(r *kgo.Record) { r.Timestamp = written }
	h.send(h.topic("twin", 1), events, atOnce)
	for _, stem := range []string{"idle", "aged"} {
		topic := h.topic(stem, 1)
		h.send(topic, events, atOnce)
		stop := h.follow(topic)
		h.await("the end of "+topic, func() bool { return h.committed(h.t.Context(), topic)[0].At == int64(len(events)) })
		stop()
		h.addPruned(topic, events)
	}
	h.write(h.name("idle")+".keys", strings.Join(events, "\n"))
	aged := h.name("aged")
	shorter, err := h.adm.AlterTopicConfigs(h.t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("60000")}}, aged)
	h.must(err)
	h.must(shorter[0].Err)

	held := h.topic("quarantine", 1)
	h.send(held, ids("a", 2), quarantined)
	h.tm("quarantine drop %s --all --yes", held).wants(0)
	h.tm("outbox init sqlite:outbox.db").wants(0)
	grown := h.topic("grown", 1)
	h.tm(grow+"--to 2 --dir grown", grown).wants(0)
	h.tm("change run grown --all").wants(0)
	h.awaitLeaders(grown, 2)
	h.await("retention in "+aged, func() bool {
		starts, _ := h.adm.ListStartOffsets(h.t.Context(), aged)
		return starts[aged][0].Offset == int64(len(events))
	})
}

// addPruned notes the events of a topic in pruned.db, and prunes their rows.
func (h *healthySite) addPruned(topic string, events []string) {
	h.tm("outbox init sqlite:pruned.db --inbox").wants(0)
	var rows []string
	for offset, id := range events {
		rows = append(rows, inboxRow(topic, id, topic, offset))
	}
	h.execute("pruned.db", rows...)
	h.pruneInbox("pruned.db", topic)
}
