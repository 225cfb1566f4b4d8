package server

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/mirroring"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/testkit"
	"github.com/tidemark-io/tidemark/internal/testkit/rig"
)

var onFirstBroker = []int32{0}

func TestMirrorOnThreeBrokers(t *testing.T) {
	t.Parallel()
	source := startSide(t, sourceClusterID, rig.Spec{}, 1, nil)
	pair := newMirrorPair(t, source, rig.Spec{Settings: []string{"min.insync.replicas=2"}}, 3, nil)
	pair.run("transactions-are-copied-and-end-by-the-source", copiesTransactions)
	pair.run("producers-are-refused-until-the-promotion", refusesProducers)
	pair.run("a-refused-transaction-leaves-no-marker", leavesNoLocalMarker)
	pair.run("an-empty-source-gives-all-replicas-its-ends", startsAtEmptySource)
	pair.run("a-source-that-starts-within-a-batch-gives-all-replicas-its-ends", startsWithinBatch)
	pair.run("gone-keeps-the-copy-until-it-is-told-to-start-again", holdsAsGone)
	pair.run("a-new-leader-goes-on-and-waits-below-the-minimum-isr", survivesElections)
}

func (s side) transactional(id, topic string, opts ...kgo.Opt) *kgo.Client {
	opts = append(opts, kgo.TransactionalID(id), kgo.TransactionTimeout(10*time.Minute), kgo.DefaultProduceTopic(topic))
	return testkit.ClientOf(s.t, s.clientAddr(0), opts...)
}

func (s side) begin(cl *kgo.Client, value string) {
	s.t.Helper()
	s.must(cl.BeginTransaction())
	s.must(cl.ProduceSync(s.t.Context(), kgo.StringRecord(value)).FirstErr())
}

// wantCommitted reads the first records that read_committed shows.
func (s side) wantCommitted(topic string, want ...string) {
	s.t.Helper()
	cl := testkit.ClientOf(s.t, s.clientAddr(0), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer cl.Close()
	var got []string
	testkit.Await(s.t, "the committed records", func(ctx context.Context) error {
		for r := range cl.PollFetches(ctx).RecordsAll() {
			got = append(got, string(r.Value))
		}
		if len(got) < len(want) {
			return fmt.Errorf("they are %q", got)
		}
		return nil
	})
	if !slices.Equal(got, want) {
		s.t.Errorf("read_committed shows %q, want %q", got, want)
	}
}

// abortOpen sends the marker that ends the only open transaction of a topic.
func (s side) abortOpen(topic string) kerrors.Code {
	s.t.Helper()
	described, err := s.admin.DescribeProducers(s.t.Context(), kadm.TopicsSet{topic: {0: {}}})
	s.must(err)
	open := slices.DeleteFunc(described.SortedProducers(), func(p kadm.DescribedProducer) bool { return p.CurrentTxnStartOffset < 0 })
	if len(open) != 1 {
		s.t.Fatalf("the open transactions are %+v", open)
	}
	resp, err := s.leaderOf(topic).Request(s.t.Context(), &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		ProducerID: open[0].ProducerID, ProducerEpoch: open[0].ProducerEpoch, CoordinatorEpoch: open[0].CoordinatorEpoch,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}},
	}}})
	s.must(err)
	return kerrors.Code(resp.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

func copiesTransactions(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	// No limit for producers keeps a batch out, and none changes it.
	p.mirror(topic, id, mirroring.Following,
		"max.message.bytes", "10", "compression.type", "gzip", "message.timestamp.type", "LogAppendTime")
	cl := p.source.transactional(topic, topic, kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	long := strings.Repeat("committed", 100)
	p.source.begin(cl, "aborted")
	p.source.must(cl.EndTransaction(p.t.Context(), kgo.TryAbort))
	p.source.begin(cl, long)
	p.source.must(cl.EndTransaction(p.t.Context(), kgo.TryCommit))
	p.source.begin(cl, "open")
	p.source.write(topic, 1, 1, "plain")
	r := p.target.awaitReport(topic, "the last stable offset", func(r mirroring.Report) bool {
		return r.CaughtUp() && r.End == 6 && r.LastStable == 4 && r.SourceLastStable == 4
	})
	if r.CopiedBytes == 0 || r.BehindMs < 0 || r.AnswerAgeMs < 0 || r.SourceStart != 0 {
		p.t.Errorf("the report is %+v", r)
	}
	p.wantCopy(topic)
	p.target.wantCommitted(topic, long)
	if code := p.target.abortOpen(topic); code != kerrors.PolicyViolation {
		p.t.Errorf("an abort while the mirror follows: %v", code)
	}
	p.target.setState(topic, mirroring.Stopped)
	if code := p.target.abortOpen(topic); code != kerrors.None {
		p.t.Errorf("an abort in a stopped mirror: %v", code)
	}
	p.target.wantCommitted(topic, long, "plain")

	// The controllers lose the promotion, and the source commits what was aborted here.
	kept := p.target.logOf(1, topic)
	p.target.setState(topic, mirroring.Following)
	p.target.awaitHold(topic, "AHEAD 1")
	p.source.must(cl.EndTransaction(p.t.Context(), kgo.TryCommit))
	p.source.write(topic, 1, 1, "later")
	p.target.awaitHold(topic, "DIVERGED")
	p.wantCopyOf(kept, topic)
}

func refusesProducers(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 2, 5, "old")
	p.mirror(topic, id, mirroring.Starting)
	p.target.awaitCopy(topic, 10)
	for _, state := range mirroring.States() {
		want := kerrors.PolicyViolation
		if state == mirroring.Switching || state == mirroring.Stopped {
			want = kerrors.NotEnoughReplicas
		}
		p.target.setState(topic, state)
		got := p.target.send(p.target.leaderOf(topic), topic, batchOf(record.BuilderOptions{}, 1, "new"))
		if kerrors.Code(got.ErrorCode) != want || !strings.Contains(*got.ErrorMessage, "is a mirror of old") {
			p.t.Errorf("%s: a producer gets %+v, want %v", state, got, want)
		}
	}
	kept := p.source.logOf(0, topic)
	p.source.write(topic, 1, 1, "late")
	if r := p.target.setState(topic, mirroring.Stopped); r.Link != mirroring.LinkOff || r.SourceEnd < 10 {
		p.t.Errorf("a stopped mirror reports %+v", r)
	}
	p.wantCopyOf(kept, topic)
	p.target.setState(topic, "")
	if got := p.target.send(p.target.leaderOf(topic), topic, batchOf(record.BuilderOptions{}, 1, "new")); got.BaseOffset != 10 {
		p.t.Errorf("after the promotion a producer gets %+v", got)
	}
}

// leavesNoLocalMarker: a producer of the old protocol adds the partition to its transaction before it is refused.
func leavesNoLocalMarker(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 1, 3, "old")
	p.mirror(topic, id, mirroring.Following)
	p.target.awaitCopy(topic, 3)
	for _, state := range []mirroring.State{mirroring.Following, mirroring.Stopped} {
		p.target.setState(topic, state)
		resp, err := p.target.leaderOf(topic).Request(p.t.Context(), &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: 7, Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}},
		}}})
		p.target.must(err)
		if code := resp.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode; code != 0 {
			p.t.Errorf("%s: the coordinator gets %v, and would try for ever", state, kerrors.Code(code))
		}
		p.wantCopy(topic)
	}
}

func startsAtEmptySource(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 1, 1000, "deleted")
	p.source.deleteBelow(topic, 1000)
	p.mirror(topic, id, mirroring.Starting)
	p.target.awaitCopy(topic, 1000)
	p.wantCopyOf(replicaLog{start: 1000, end: 1000}, topic)
	p.source.write(topic, 1, 2, "next")
	p.wantCopy(topic)
}

func startsWithinBatch(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 3, 10, "v")
	p.source.deleteBelow(topic, 15)
	p.mirror(topic, id, mirroring.Starting)
	if r := p.target.awaitCopy(topic, 30); r.Start != 15 {
		p.t.Errorf("the copy starts at %d", r.Start)
	}
	p.wantCopy(topic)
}

func holdsAsGone(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 2, 5, "kept")
	p.mirror(topic, id, mirroring.Following)
	p.target.awaitCopy(topic, 10)
	kept := p.source.logOf(0, topic)

	p.target.setState(topic, mirroring.Stopped)
	p.source.write(topic, 3, 5, "missed")
	p.source.deleteBelow(topic, 20)
	p.target.setState(topic, mirroring.Following)
	p.target.awaitHold(topic, "GONE 10")
	p.wantCopyOf(kept, topic)
	series := fmt.Sprintf(`tidemark_mirror_held{hold="GONE",partition="0",source="old",topic=%q}`, topic)
	testkit.AwaitMetric(p.t, p.target.adminOf(1), series, "1")
	testkit.AwaitMetric(p.t, p.target.adminOf(1), fmt.Sprintf(`tidemark_mirror_behind_records{partition="0",source="old",topic=%q}`, topic), "15")

	p.target.setState(topic, mirroring.Starting)
	p.target.awaitCopy(topic, 25)
	p.wantCopy(topic)
	p.target.deleteBelow(topic, 25) // the log start is this cluster's own
	p.source.write(topic, 1, 5, "next")
	if r := p.target.awaitCopy(topic, 30); r.Start != 25 || r.SourceStart != 20 {
		p.t.Errorf("after DeleteRecords: %+v", r)
	}
}

// survivesElections comes last, because it leaves two brokers of the target as new processes.
func survivesElections(p *mirrorPair, topic string) {
	id := p.source.create(topic, onFirstBroker, nil)
	p.source.write(topic, 2, 5, "first")
	p.mirror(topic, id, mirroring.Following)
	p.target.awaitCopy(topic, 10)
	p.target.stop(1)
	p.source.write(topic, 2, 5, "second")
	p.target.awaitCopy(topic, 20)
	p.wantCopy(topic)

	p.target.stop(2)
	testkit.AwaitMetric(p.t, p.target.adminOf(0), fmt.Sprintf(`tidemark_partition_under_min_isr{partition="0",topic=%q}`, topic), "1")
	p.source.write(topic, 1, 5, "third")
	if r := p.target.awaitLink(topic, mirroring.LinkBlocked); r.End != 20 || r.SourceEnd != 25 || !strings.Contains(r.Detail, "min.insync") {
		p.t.Errorf("below the minimum ISR: %+v", r)
	}
	p.target.start(1, 2)
	p.target.awaitCopy(topic, 25)
	p.wantCopy(topic)
}
