package mirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

func TestCutOverUnderLoadAndGoBack(t *testing.T) {
	t.Parallel()
	s := newSite(t, rig.Spec{}, rig.Spec{})
	s.createShopTopics()
	s.moveThereAndBack(s.ownReaders())
}

// TestCutOverFromKafkaAtLeaderEpoch50AndGoBack is that with Apache Kafka, three nodes here, and other clients. A Java
// consumer that kept the epoch of its commit would ignore the metadata of this cluster.
func TestCutOverFromKafkaAtLeaderEpoch50AndGoBack(t *testing.T) {
	testkit.NeedSoak(t)
	testkit.NeedJava(t)
	s := newSite(t, rig.Spec{System: rig.Kafka, Nodes: rig.WithRoles(rig.Both, rig.Broker)}, rig.Spec{Nodes: rig.Combined(3)})
	s.createShopTopics()
	s.raiseLeaderEpochs(50)
	s.moveThereAndBack(append(s.ownReaders(), s.otherReaders()...))
}

func (s *site) createShopTopics() {
	s.old.CreateTopic("orders", 2)
	s.old.CreateTopic("payments", 2)
	s.awaitKnown(s.old, "orders", "payments")
}

// raiseLeaderEpochs lets the two old brokers take turns in leading, until all partitions have an epoch.
func (s *site) raiseLeaderEpochs(epoch int32) {
	admin := s.old.Admin()
	testkit.Await(s.t, "the leader epochs", func(ctx context.Context) error {
		for ctx.Err() == nil {
			topics, err := admin.ListTopics(kadm.WithAuthorizedOps(ctx), "orders", "payments")
			if err != nil {
				return err
			}
			var turns kadm.AlterPartitionAssignmentsReq
			topics.EachPartition(func(p kadm.PartitionDetail) {
				if p.LeaderEpoch < epoch {
					turns.Assign(p.Topic, p.Partition, []int32{3 - p.Leader, p.Leader})
				}
			})
			if len(turns) == 0 {
				return nil
			}
			if _, err := admin.AlterPartitionAssignments(ctx, turns); err != nil {
				return err
			}
			if _, err := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, topics.TopicsSet()); err != nil {
				return err
			}
		}
		return ctx.Err()
	})
}

// move is a shop with its consumers, on its way to the new cluster and back.
type move struct {
	*shop
	readers []*reader
	// again is how many records the changes have said that each share group gets again.
	again map[string]int64
}

// moveThereAndBack follows docs/start/moving.md while producers write and consumers lag. Each command is killed again
// and again, and so is a leader here.
func (s *site) moveThereAndBack(readers []*reader) {
	m := &move{shop: &shop{site: s, acked: map[string]*kgo.Record{}}, readers: readers, again: map[string]int64{}}
	for _, r := range readers {
		if r.share {
			s.untilCode(0, "queue reset %s --context old --topic orders --to start --yes", r.group)
		}
	}
	s.run("orders|payments")
	stop := m.open(s.old)
	m.consume(s.old, "old")
	s.awaitFollowing("orders", "payments")

	s.untilCode(0, "change plan cutover orders --mirror old --why test --loss none --quiet 200ms --watch 0s").wants(0, "ties to yours: payments")
	m.runAmidKills("change-cutover-orders", staged.Drain)
	m.pause()
	m.checkCommits(s.old)
	m.awaitMore()
	stop()
	stop = m.open(s.fresh)
	during := s.start("change run change-cutover-orders --until reconcile")
	s.fresh.Kill(1)
	s.fresh.Up(1)
	during.Kill()
	m.runAmidKills("change-cutover-orders", staged.Reconcile)
	back := s.start("mirror back change-cutover-orders")
	m.consume(s.fresh, "new")
	m.runAmidKills("change-cutover-orders", "")
	m.reconcile("new")

	s.start("mirror back change-cutover-orders")
	for range 3 {
		m.awaitMore()
		back.Kill()
		back = s.start("mirror back change-cutover-orders")
	}
	if s.untilCode(0, "change plan rollback orders --why test --loss none --quiet 200ms --watch 0s").matches("WEAKER") {
		s.untilCode(2, "change run change-rollback-orders").wants(2, "WEAKER: orders, payments")
		s.untilCode(0, "change run change-rollback-orders --until drain --resume known")
	}
	m.runAmidKills("change-rollback-orders", staged.Drain)
	m.pause()
	m.checkCommits(s.fresh)
	m.awaitMore()
	stop()
	m.runAmidKills("change-rollback-orders", staged.Reconcile)
	stop = m.open(s.old)
	m.runAmidKills("change-rollback-orders", "")
	m.awaitMore()
	stop()
	m.consume(s.old, "old")
	m.pause()
	m.reconcile("old")
	m.checkOldLogs()
	m.checkReaders()
}

// consume starts the consumers, and waits until each has processed all that is acknowledged by then.
func (m *move) consume(c *testkit.Cluster, name string) {
	for _, r := range m.readers {
		r.start(m.site, c, name)
	}
	testkit.Until(m.t, "the first payments", func() bool { return len(m.ledger("payments")) > 0 })
	for _, r := range m.readers {
		due := m.ledger(r.topics()...)
		testkit.Await(m.t, "group "+r.group+" in "+name, func(context.Context) error {
			counts := r.counts()
			if i := slices.IndexFunc(due, func(d *kgo.Record) bool { return counts[string(d.Value)] == 0 }); i >= 0 {
				return fmt.Errorf("it lacks %s at %d/%d:\n%s", due[i].Value, due[i].Partition, due[i].Offset, r.Tail(10))
			}
			return nil
		})
	}
}

// pause stops the consumers, which commit and leave their groups.
func (m *move) pause() {
	for _, r := range m.readers {
		r.Terminate()
	}
}

// checkCommits finds that no stopped consumer has committed past a record that it has not processed. The move would
// hand that commit over, and be blamed for the loss. The cluster must have the records at their acknowledged offsets.
func (m *move) checkCommits(c *testkit.Cluster) {
	for _, r := range m.readers {
		if r.share {
			continue
		}
		var commits kadm.OffsetResponses
		testkit.Await(m.t, "the commits of "+r.group, func(ctx context.Context) (err error) {
			commits, err = c.Admin().FetchOffsets(ctx, r.group)
			return cmp.Or(err, commits.Error())
		})
		counts := r.counts()
		for _, d := range m.ledger(r.topics()...) {
			if commit, _ := commits.Lookup(d.Topic, d.Partition); d.Offset < commit.At && counts[string(d.Value)] == 0 {
				m.t.Fatalf("the client of group %s has committed %d, and has not processed %s at %d/%d",
					r.group, commit.At, d.Value, d.Partition, d.Offset)
			}
		}
	}
}

// runAmidKills does the steps of a change before one, or all for "". It kills the command whenever that has written
// two lines into the journal, or one, by turns.
func (m *move) runAmidKills(dir string, until staged.Name) {
	m.t.Helper()
	lines := func() int {
		journal, _ := os.ReadFile(m.path(dir + "/journal.ndjson")) // it exists from the plan on
		return bytes.Count(journal, []byte("\n"))
	}
	flag := "--all"
	if until != "" {
		flag = "--until " + string(until)
	}
	for round := 0; ; round++ {
		var status struct {
			Next    staged.Name
			Stopped string
			Handed  staged.HandoverState
		}
		m.must(json.Unmarshal([]byte(m.tm("change status %s --format json", dir).out), &status))
		if status.Stopped != "" || round > 100 {
			m.t.Fatalf("the change does not go on:\n%s", m.tm("change status %s", dir).out)
		}
		if status.Next == until {
			for group, n := range status.Handed.Again {
				if until == "" {
					m.again[group] += n
				}
			}
			return
		}
		enough := lines() + 1 + round%2
		p := m.start("change run %s %s", dir, flag)
		testkit.Until(m.t, "the journal of "+dir, func() bool { return lines() >= enough || !p.Running() })
		p.Kill()
	}
}

// reconcile compares the ledger of the producers with the logs of a cluster.
func (m *move) reconcile(name string) {
	for _, topic := range []string{"orders", "payments"} {
		var ids []string
		for _, r := range m.ledger(topic) {
			ids = append(ids, string(r.Key))
		}
		m.must(os.WriteFile(m.path("sent"), []byte(strings.Join(ids, "\n")), 0o600))
		m.tm("reconcile %s --id key --sent sent --context %s", topic, name).wants(0).lacks("^TWICE")
	}
}

// checkOldLogs finds every record of the ledger once in the old cluster and no other, and each order at the offset
// that its producer was told.
func (m *move) checkOldLogs() {
	out := m.tm(`consume orders payments --context old --isolation read_committed --exit-at-end --layout %%v,%%p,%%o\n`).out
	places := map[string]string{}
	for line := range strings.Lines(out) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "note: aborted records are hidden") {
			continue
		}
		value, place, _ := strings.Cut(line, ",")
		if places[value] != "" || m.acked[value] == nil {
			m.t.Errorf("the old cluster has %s, which is there twice or was aborted", line)
		}
		places[value] = place
	}
	drifted := 0
	for value, r := range m.acked {
		switch told := fmt.Sprintf("%d,%d", r.Partition, r.Offset); {
		case places[value] == told:
		case r.Topic == "payments" && strings.HasPrefix(places[value], fmt.Sprint(r.Partition, ",")):
			drifted++
		default:
			m.t.Errorf("%s was acknowledged at %s, and is at %q", value, told, places[value])
		}
	}
	if drifted == 0 {
		m.t.Error("no payment has gone back with another offset")
	}
	m.t.Logf("checked: %d records, of which %d have gone back with another offset", len(m.acked), drifted)
}

// checkReaders finds that no group has got a record twice, except as far as a change has said.
func (m *move) checkReaders() {
	for _, r := range m.readers {
		var repeated int64
		for value, n := range r.counts() {
			repeated += int64(n - 1)
			if m.acked[value] == nil {
				m.t.Errorf("group %s has processed %s, which was aborted", r.group, value)
			}
		}
		if repeated > m.again[r.group] {
			m.t.Errorf("group %s has got %d records again, and the changes have told of %d", r.group, repeated, m.again[r.group])
		}
		m.t.Logf("checked: group %s has every record, and %d again", r.group, repeated)
	}
}

func TestTheExampleMovesAShopFromKafkaAndBack(t *testing.T) {
	testkit.NeedSoak(t)
	testkit.NeedJava(t)
	python, _, ok := testkit.SchemaClients(t)
	if !ok {
		return
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(testkit.Root(), "examples/migrate/run.sh"))
	cmd.Env = append(cmd.Environ(), "TIDEMARK="+testkit.Binary(t), "PYTHON="+python, fmt.Sprint("PORT=", testkit.FreePorts(t, 4)))
	out, err := cmd.CombinedOutput()
	story := regexp.MustCompile(`(?s)This cluster accepts writes.*old accepts writes.*== 7.*refunds-value.*reconcile orders`)
	if err != nil || !story.Match(out) || regexp.MustCompile(`(?m)^TWICE`).Match(out) {
		t.Errorf("%v", err)
	}
	t.Logf("%s", out)
}
