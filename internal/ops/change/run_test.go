package change

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/ops/admin/retention"
	"github.com/tidemark-io/tidemark/internal/ops/change/loop"
	"github.com/tidemark-io/tidemark/internal/ops/change/staged"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
	"github.com/tidemark-io/tidemark/internal/ops/cluster/coverage"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag"
	"github.com/tidemark-io/tidemark/internal/ops/monitor/lag/partitionlag"
	"github.com/tidemark-io/tidemark/internal/ops/records/ledgersource"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// connect starts a cluster whose topic orders has one partition with five records.
func connect(t *testing.T, id string, prepare ...func(*kfake.Cluster)) Tools {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.ClusterID(id), kfake.SeedTopics(1, "orders"))
	must(t, err)
	t.Cleanup(c.Close)
	for _, do := range prepare {
		do(c)
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.DefaultProduceTopic("orders"), kgo.MetadataMinAge(10*time.Millisecond))
	must(t, err)
	t.Cleanup(cl.Close)
	for i := range 5 {
		must(t, cl.ProduceSync(t.Context(), kgo.KeyStringRecord(fmt.Sprint("e", i), "")).FirstErr())
	}
	tools := NewTools(cluster.New(cl, time.Minute), time.Minute, nil)
	tools.Wait, tools.Every = time.Minute, 10*time.Millisecond
	return tools
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// planned returns the directory of a change of orders in the cluster "a".
func planned(t *testing.T, p staged.Plan) string {
	t.Helper()
	p.Format, p.Cluster, p.Topic, p.Why, p.QuietMs, p.ID = staged.Format, "a", "orders", "a test", 1, "key"
	dir := t.TempDir()
	must(t, Create(dir, p))
	return dir
}

// runUntil does the steps before the named one, or until one is not done.
func runUntil(t *testing.T, dir string, tools Tools, until staged.Name) *Change {
	t.Helper()
	c, err := Open(dir, true)
	must(t, err)
	defer c.Close()
	must(t, c.Begin(t.Context(), tools))
	for d := (staged.Decision{Word: staged.Holds}); d.Word == staged.Holds && c.State.Step != until; {
		d, err = c.Step(t.Context(), tools)
		must(t, err)
	}
	return c
}

// TestChangeGoesOnFromEveryTornJournal cuts the journal in the middle of each line, as a kill
// or a full disk does.
func TestChangeGoesOnFromEveryTornJournal(t *testing.T) {
	tools, dir := connect(t, "a"), planned(t, staged.Plan{Kind: staged.Partitions, To: 2})
	runUntil(t, dir, tools, "")
	path := filepath.Join(dir, journalFile)
	whole, err := os.ReadFile(path)
	must(t, err)
	at := 0
	for line := range bytes.Lines(whole) {
		must(t, os.WriteFile(path, whole[:at+len(line)/2], 0o600))
		if c := runUntil(t, dir, tools, ""); !c.State.Over() {
			t.Errorf("torn in %s: %+v", line, c.State)
		}
		at += len(line)
	}
	must(t, os.WriteFile(path, []byte(`{"step":"drain","event":"done"}`+"\n"), 0o600))
	if _, err := Open(dir, false); err == nil {
		t.Error("a journal that skips the step stop was accepted")
	}
}

func TestAbortSetsBackOnlyItsOwnCluster(t *testing.T) {
	tools, other := connect(t, "a"), connect(t, "b")
	must(t, tools.Cluster.Alter(t.Context(), cluster.OfTopic("orders"), cluster.Change{Set: map[string]string{"retention.bytes": "5000"}}, false))
	dir := planned(t, staged.Plan{Kind: staged.Retention, Settings: map[string]string{"retention.ms": "-1", "retention.bytes": "-1"}})
	c := runUntil(t, dir, tools, staged.Reconcile)
	if err := c.Begin(t.Context(), other); !errors.Is(err, loop.ErrOtherCluster) {
		t.Errorf("a later run in another cluster: %v", err)
	}
	if _, err := c.Step(t.Context(), other); !errors.Is(err, loop.ErrOtherCluster) {
		t.Errorf("a step in another cluster: %v", err)
	}
	if err := c.Abort(t.Context(), other, "a test"); !errors.Is(err, loop.ErrOtherCluster) {
		t.Errorf("abort in another cluster: %v", err)
	}
	must(t, c.Abort(t.Context(), tools, "a test"))
	now, err := Take(t.Context(), &c.Plan, tools)
	must(t, err)
	if got := now.Topic("orders"); got.Settings["retention.bytes"] != "5000" || !slices.Contains(got.Inherited, "retention.ms") {
		t.Errorf("%+v, want its own retention.bytes and an inherited retention.ms", got)
	}
}

func TestChangeStopsAtALateSenderAndIsResumed(t *testing.T) {
	tools, dir := connect(t, "a"), planned(t, staged.Plan{Kind: staged.Partitions, To: 2})
	runUntil(t, dir, tools, staged.Switch)
	must(t, tools.Cluster.Client().ProduceSync(t.Context(), kgo.StringRecord("late")).FirstErr())
	c := runUntil(t, dir, tools, "")
	if !strings.Contains(c.State.Stopped, "still writes") || c.State.Switched {
		t.Fatalf("%+v", c.State)
	}
	must(t, c.Resume("the sender has stopped"))
	if c = runUntil(t, dir, tools, ""); !c.State.Over() {
		t.Errorf("%+v", c.State)
	}
}

func TestChangeStopsAtAMissingRecord(t *testing.T) {
	sent := testkit.WriteFile(t, "sent", []byte(`{"id":"e9","partition":0,"offset":4}`))
	dir := planned(t, staged.Plan{Kind: staged.Partitions, To: 2, Sent: []string{sent}})
	if c := runUntil(t, dir, connect(t, "a"), ""); !strings.HasPrefix(c.State.Stopped, "LOST 1 (e9") {
		t.Errorf("%+v", c.State)
	}
}

func TestChangeStopsAtEffectsBehindTheCommit(t *testing.T) {
	tools, commits := connect(t, "a"), kadm.Offsets{}
	commits.AddOffset("orders", 0, 5, -1)
	must(t, kadm.NewClient(tools.Cluster.Client()).CommitAllOffsets(t.Context(), "billing", commits))
	done := testkit.WriteFile(t, "done", []byte(`{"topic":"orders","partition":0,"effect":3}`))
	effects, err := ledgersource.OpenEffects([]string{done}, ledgersource.EffectsOptions{Client: tools.Cluster.Client()})
	must(t, err)
	tools.Surveyor = lag.New(tools.Cluster.Client(), lag.Options{Effects: effects})
	dir := planned(t, staged.Plan{Kind: staged.Partitions, To: 2, Groups: []string{"billing"}})
	if c := runUntil(t, dir, tools, ""); !strings.Contains(c.State.Stopped, "COMMIT-AHEAD 2") || c.State.Switched {
		t.Errorf("%+v", c.State)
	}
}

func TestChangeUnderLoadDoesNotWaitForRecordsInHand(t *testing.T) {
	done := testkit.WriteFile(t, "done", []byte(`{"id":"e0"}`))
	dir := planned(t, staged.Plan{Kind: staged.Retention, Settings: map[string]string{"retention.ms": "-1"}, Effects: []string{done}})
	if c := runUntil(t, dir, connect(t, "a"), ""); !c.State.Over() {
		t.Errorf("%+v", c.State)
	}
}

func TestGrowthWaitsUntilTheCoordinatorKnowsTheNewPartitions(t *testing.T) {
	var fake *kfake.Cluster
	tools, commits := connect(t, "a", func(c *kfake.Cluster) { fake = c }), kadm.Offsets{}
	commits.AddOffset("orders", 0, 5, -1)
	must(t, kadm.NewClient(tools.Cluster.Client()).CommitAllOffsets(t.Context(), "billing", commits))
	fake.ControlKey(int16(kmsg.OffsetCommit), func(req kmsg.Request) (kmsg.Response, error, bool) {
		asked, resp := req.(*kmsg.OffsetCommitRequest).Topics[0], req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = []kmsg.OffsetCommitResponseTopic{{Topic: asked.Topic, TopicID: asked.TopicID, Partitions: []kmsg.OffsetCommitResponseTopicPartition{
			{Partition: 1, ErrorCode: kerr.UnknownTopicOrPartition.Code},
		}}}
		return resp, nil, true
	})
	if c := runUntil(t, planned(t, staged.Plan{Kind: staged.Partitions, To: 2, CommitsAreEffects: true}), tools, ""); !c.State.Over() {
		t.Errorf("%+v", c.State)
	}
}

// TestChangeThatWasSetBackIsNotDone plays an abort that is killed, or finds the disk full,
// before it has written to the journal.
func TestChangeThatWasSetBackIsNotDone(t *testing.T) {
	tools, dir := connect(t, "a"), planned(t, staged.Plan{Kind: staged.Retention, Settings: map[string]string{"retention.ms": "-1"}})
	c := runUntil(t, dir, tools, staged.Reconcile)
	_, err := c.undo(t.Context(), tools)
	must(t, err)
	tools.Wait = time.Nanosecond
	if d, err := c.Step(t.Context(), tools); err != nil || !strings.Contains(d.Text, "not in force") {
		t.Errorf("%+v %v", d, err)
	}
}

func TestOnlyAChangeThatHasEndedHasLeftovers(t *testing.T) {
	throttles := staged.Facts{Throttles: []staged.Setting{{Of: staged.OfBroker(2), Key: "leader.replication.throttled.rate"}}}
	for _, end := range []staged.Entry{{Event: staged.Aborted, Facts: throttles}, {Step: staged.Leaders, Event: staged.Done}} {
		c := Change{State: staged.NewState(staged.Balance)}
		c.State.Replay(staged.Balance, staged.Entry{Step: staged.Move, Event: staged.Acting, Action: staged.Submit, Facts: throttles})
		if left := c.Leftovers(); len(left) > 0 {
			t.Errorf("a running move has the leftovers %q", left)
		}
		c.State.Replay(staged.Balance, end)
		if left := c.Leftovers(); !slices.Equal(left, []string{"leader.replication.throttled.rate of broker 2"}) {
			t.Errorf("after %s, the leftovers are %q", end.Event, left)
		}
	}
}

type fakeOutbox struct{ held bool }

func (o *fakeOutbox) Hold(context.Context) error    { o.held = true; return nil }
func (o *fakeOutbox) Release(context.Context) error { o.held = false; return nil }

func TestOutboxIsHeldFromStopToTheEnd(t *testing.T) {
	tools, dir := connect(t, "a"), planned(t, staged.Plan{Kind: staged.Partitions, To: 2, Outbox: "sqlite:shop.db"})
	outbox := &fakeOutbox{}
	tools.Outbox = outbox
	for _, next := range []staged.Name{staged.Drain, staged.Reconcile, ""} {
		runUntil(t, dir, tools, next)
		if outbox.held != (next != "") {
			t.Errorf("before the step %q, held is %t", next, outbox.held)
		}
	}
}

func TestComparisonWaitsForALeader(t *testing.T) {
	var fake *kfake.Cluster
	tools, sent := connect(t, "a", func(c *kfake.Cluster) { fake = c }), testkit.WriteFile(t, "sent", []byte(`{"id":"e0"}`))
	c := runUntil(t, planned(t, staged.Plan{Kind: staged.Partitions, To: 2, Sent: []string{sent}}), tools, staged.Reconcile)
	now, err := Take(t.Context(), &c.Plan, tools)
	must(t, err)
	fake.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
		fake.KeepControl()
		return testkit.FailedListing(req.(*kmsg.ListOffsetsRequest), kerr.LeaderNotAvailable), nil, true
	})
	w, r := watcher{c: c, t: tools}, &staged.Reading{Now: now}
	if err := w.complete(t.Context(), staged.NeedLedgers, r); err != nil || len(r.Open)+len(r.Unseen) == 0 || w.matched {
		t.Errorf("%+v %v", r, err)
	}
}

func TestChangeStopsAtAGroupThatIsTooSlow(t *testing.T) {
	tools := connect(t, "a")
	member, err := kgo.NewClient(append(tools.Cluster.Client().Opts(),
		kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())...)
	must(t, err)
	defer member.Close()
	must(t, member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...))
	tools.Lines.StalledMs = time.Hour.Milliseconds()
	dir := planned(t, staged.Plan{
		Kind: staged.Retention, Settings: map[string]string{"retention.ms": "-1"},
		StopIf: []staged.Condition{{Word: partitionlag.TooSlow, AgeMs: 1}},
	})
	if c := runUntil(t, dir, tools, ""); !strings.Contains(c.State.Stopped, "TOO-SLOW 4") {
		t.Errorf("%+v", c.State)
	}
}

func TestRetentionGuardsWhatAShareGroupHasNotFinished(t *testing.T) {
	for topic, want := range map[string]coverage.Outcome{"orders": coverage.Fail, "other": coverage.Pass} {
		tools := connect(t, "a")
		_, err := kadm.NewClient(tools.Cluster.Client()).CreateTopic(t.Context(), 1, 1, nil, "other")
		must(t, err)
		start := kmsg.NewPtrAlterShareGroupOffsetsRequest()
		start.GroupID = "workers"
		start.Topics = []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}}}
		started, err := start.RequestWith(t.Context(), tools.Cluster.Client())
		must(t, err)
		must(t, kerr.ErrorForCode(started.ErrorCode))

		risks, err := tools.meter().Preview(t.Context(), "orders", map[string]string{"retention.ms": "1"})
		must(t, err)
		if v := coverage.Judge(risks, func(r []retention.Risk) bool { return len(r) > 0 }); v.Outcome() != want {
			t.Errorf("a share group reads %s: %s, want %s; gaps: %v", topic, v.Outcome(), want, v.Gaps())
		}
	}
}

func TestVerifyDoesNotPassATopicThatIsGone(t *testing.T) {
	tools := connect(t, "a")
	c := runUntil(t, planned(t, staged.Plan{Kind: staged.Partitions, To: 2}), tools, "")
	c.State.SwitchedAtMs -= staged.DefaultRefreshMs
	adm := kadm.NewClient(tools.Cluster.Client())
	verify := func(state string, wantGaps int) {
		t.Helper()
		if read, err := c.Verify(t.Context(), tools, false); err != nil || len(coverage.GapsOf(read)) != wantGaps {
			t.Errorf("the topic is %s: gaps %v, error %v", state, coverage.GapsOf(read), err)
		}
	}
	verify("there", 0)
	_, err := adm.DeleteTopic(t.Context(), "orders")
	must(t, err)
	verify("deleted", 1)
	_, err = adm.CreateTopic(t.Context(), 2, 1, nil, "orders")
	must(t, err)
	verify("created again", 1)
}
