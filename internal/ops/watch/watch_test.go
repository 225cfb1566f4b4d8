package watch

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/ops/survey/line"
)

// cluster returns a fake cluster with topic orders (4 partitions, 10 records each) and a
// client.
func cluster(t *testing.T) *kgo.Client {
	t.Helper()
	c, err := kfake.NewCluster(kfake.NumBrokers(3), kfake.SeedTopics(4, "orders"), kfake.SeedTopics(1, "empty"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	produce(t, cl, 10)
	return cl
}

func produce(t *testing.T, cl *kgo.Client, each int) {
	t.Helper()
	var records []*kgo.Record
	for p := range int32(4) {
		for range each {
			records = append(records, &kgo.Record{Topic: "orders", Partition: p, Value: []byte("x")})
		}
	}
	if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, cl *kgo.Client, group string, offsets map[int32]int64) {
	t.Helper()
	o := kadm.Offsets{}
	for p, at := range offsets {
		o.AddOffset("orders", p, at, -1)
	}
	if err := kadm.NewClient(cl).CommitAllOffsets(t.Context(), group, o); err != nil {
		t.Fatal(err)
	}
}

func TestReadingTellsTopicsGroupsAndWhatMovesBetweenTwoOfThem(t *testing.T) {
	cl := cluster(t)
	commit(t, cl, "billing", map[int32]int64{0: 10, 1: 4})
	w := New(cl, Options{})
	first := w.read(t.Context(), w.latest.Load())
	if len(first.Problems) > 0 {
		t.Fatalf("problems: %q", first.Problems)
	}
	if n := len(first.Cluster.Brokers); n != 3 {
		t.Errorf("%d brokers, want 3", n)
	}
	orders := first.Topic("orders")
	if orders == nil || orders.Records != 40 || len(orders.Partitions) != 4 || orders.Rate != 0 {
		t.Errorf("topic orders: %+v", orders)
	}
	if first.Topic("nope") != nil || first.Group("nope") != nil {
		t.Error("found what does not exist")
	}
	billing := first.Group("billing")
	// Partitions 2 and 3 have no commit, and their records count all the same.
	if billing == nil || billing.Behind != 6+10+10 || billing.NoCommit != 2 || len(billing.Parts) != 4 {
		t.Fatalf("group billing: %+v", billing)
	}
	if billing.Parts[0].Oldest.IsZero() && billing.Parts[1].Oldest.IsZero() {
		t.Error("the age of the oldest record is not known")
	}

	produce(t, cl, 5)
	commit(t, cl, "billing", map[int32]int64{1: 15})
	second := w.read(t.Context(), first)
	if r := second.Topic("orders").Rate; r <= 0 {
		t.Errorf("20 records later the rate is %v", r)
	}
	g := second.Group("billing")
	if g.Done <= 0 || g.Incoming <= 0 || !g.Parts[1].Moved.Equal(second.At) || !g.Parts[2].Moved.Equal(first.At) {
		t.Errorf("after a commit: done %v, incoming %v, parts %+v", g.Done, g.Incoming, g.Parts)
	}
}

func TestRunPublishesAndKeepsTheLastSnapshotWhenTheClusterIsGone(t *testing.T) {
	cl := cluster(t)
	w := New(cl, Options{Interval: time.Millisecond})
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); w.Run(ctx) }()
	wait := func(what string, ok func(*Snapshot) bool) {
		t.Helper()
		for !ok(w.Latest()) {
			select {
			case <-t.Context().Done():
				t.Fatal("never: " + what)
			case <-time.After(time.Millisecond):
			}
		}
	}
	wait("a snapshot", func(s *Snapshot) bool { return s.Topic("orders") != nil })
	cl.Close()
	wait("a problem", func(s *Snapshot) bool { return len(s.Problems) > 0 && s.Topic("orders") != nil })
	stop()
	<-done
}

func TestGroupsAreSummedUpInWords(t *testing.T) {
	now := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	part := func(committed, start, end int64) Part {
		return Part{Topic: "t", Owner: "c", Committed: committed, Start: start, Stable: end, End: end, Moved: now}
	}
	stuck := part(0, 0, 1402)
	stuck.Moved, stuck.Oldest = now.Add(-4*time.Minute), now.Add(-5*time.Minute)
	for _, c := range []struct {
		name    string
		members int
		part    Part
		level   line.Level
		want    string
	}{
		{"finished", 1, part(9, 0, 9), line.Good, "committed up to the end"},
		{"stuck", 1, stuck, line.Bad, "no progress for 4 min although records wait"},
		{"stopped", 0, part(2, 0, 7), line.Note, "5 not"},
		{"stuck and dropped from the group", 0, stuck, line.Warning, "nobody is reading"},
		{"abandoned", 0, part(1, 4, 9), line.Note, "deleted by retention"},
		{"expired", 1, part(1, 4, 9), line.Bad, "3 records deleted by retention"},
		{"cut", 1, part(9, 0, 5), line.Bad, "beyond the end"},
	} {
		g := Group{Members: c.members, Parts: []Part{c.part}, State: "Stable"}
		if c.members == 0 {
			g.State = "Empty"
		}
		if g.summarize(now); g.Summary.Level != c.level || !strings.Contains(g.Summary.String(), c.want) {
			t.Errorf("%s: %v %q, want %v %q", c.name, g.Summary.Level, g.Summary, c.level, c.want)
		}
	}
}

func TestFindingsAreSortedAndSummedUp(t *testing.T) {
	now := time.Now()
	s := &Snapshot{Topics: []Topic{{Name: "t", Partitions: []Partition{{Leader: -1}}}}}
	for i := range 9 {
		s.Groups = append(s.Groups, Group{Name: string(rune('a' + i)), Behind: int64(i + 1), Summary: line.Summary{Level: line.Note}})
	}
	f := s.Findings(now)
	if len(f) != 1+maxAlike || f[0].Kind != "topic" || f[1].Name != "i" || f[maxAlike].More != 4 {
		t.Errorf("%+v", f)
	}
	if f := (&Snapshot{}).Findings(now); len(f) != 0 {
		t.Errorf("an empty cluster has findings: %+v", f)
	}
}

func TestAMarkerAtTheEndIsNoBacklog(t *testing.T) {
	cl := cluster(t)
	writer, err := kgo.NewClient(append(cl.Opts(), kgo.TransactionalID("shop"))...)
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	if err := writer.BeginTransaction(); err != nil {
		t.Fatal(err)
	}
	produce(t, writer, 1)
	if err := writer.EndTransaction(t.Context(), kgo.TryCommit); err != nil {
		t.Fatal(err)
	}
	commit(t, cl, "billing", map[int32]int64{0: 11, 1: 11, 2: 11, 3: 12})
	w := New(cl, Options{})
	if g := w.read(t.Context(), w.latest.Load()).Group("billing"); g.Behind != 0 || g.Summary.Level != line.Good {
		t.Errorf("%d behind: %s", g.Behind, g.Summary)
	}
}

func TestOneRecordBetweenTwoQuickReadingsDoesNotDecideTheRate(t *testing.T) {
	var prev *Snapshot
	for _, at := range []struct{ ms, end int64 }{{0, 0}, {10, 1}, {3000, 30}} {
		s := &Snapshot{At: time.UnixMilli(at.ms), Topics: []Topic{{Name: "orders", ends: at.end}}}
		s.compare(prev)
		prev = s
	}
	if len(prev.Rates) != 1 || prev.Rates[0] < 9 || prev.Rates[0] > 11 {
		t.Errorf("30 records in 3 s give the rates %v", prev.Rates)
	}
}
