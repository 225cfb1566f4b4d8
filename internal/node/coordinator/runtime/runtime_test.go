package runtime

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/tidemark-io/tidemark/internal/node/coordinator"
	"github.com/tidemark-io/tidemark/internal/protocol/kerrors"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
	"github.com/tidemark-io/tidemark/internal/protocol/types"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestJavaHashPartition(t *testing.T) {
	// Values of String.hashCode: "" 0, "a" 97, "hello" 99162322,
	// "polygenelubricants" -2147483648, and two UTF-16 units for U+1F30A.
	for s, want := range map[string]int32{"": 0, "a": 97, "hello": 99162322, "polygenelubricants": -2147483648, "\U0001f30a": 31*0xd83c + 0xdf0a} {
		if got := coordinator.JavaHash(s); got != want {
			t.Errorf("hash of %q is %d, want %d", s, got, want)
		}
	}
	// The hash of "billing" is negative. Apache Kafka 4.3.1 keeps that group in partition 9.
	for s, want := range map[string]int32{"polygenelubricants": 0, "hello": 22, "billing": 9, "new": 10} {
		if got := PartitionFor(s, 50); got != want {
			t.Errorf("%q belongs to partition %d, want %d", s, got, want)
		}
	}
}

func TestWriteReadReload(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	g.mustSet("k2", "b")
	g.wantState("k1=a k2=b")
	g.r.OnResigned(tp0)
	if _, err := g.read(); kerrors.CodeOf(err) != kerrors.NotCoordinator {
		t.Fatalf("after the resignation: %v", err)
	}
	g.log.mu.Lock()
	g.log.epoch = 2
	g.log.mu.Unlock()
	g.elect()
	g.wantState("k1=a k2=b")
	g.mustSet("k1", "c")
	g.wantState("k1=c k2=b")
}

// TestCompressedBatches: a shard can load the batches that it wrote compressed
// (offsets.topic.compression.codec).
func TestCompressedBatches(t *testing.T) {
	g := newRig(t, func(o *Options[*kv]) { o.Codec = record.Gzip }).elect()
	g.mustSet("k1", "a")
	g.log.mu.Lock()
	written := record.Batch(g.log.batches[0])
	g.log.mu.Unlock()
	if got := written.Codec(); got != record.Gzip {
		t.Errorf("the batch is compressed with %v", got)
	}
	g.r.OnResigned(tp0)
	g.elect()
	g.wantState("k1=a")
}

func TestUnknownPartitionAndLoading(t *testing.T) {
	g := newRig(t, nil)
	if r := g.write(set("k1", "a")); kerrors.CodeOf(r.err) != kerrors.NotCoordinator {
		t.Fatal(r.err)
	}
	g.r.loading <- struct{}{} // keep the loaders busy
	g.r.loading <- struct{}{}
	g.r.loading <- struct{}{}
	g.r.loading <- struct{}{}
	g.r.OnElected(tp0, 1)
	if r := g.write(set("k1", "a")); kerrors.CodeOf(r.err) != kerrors.CoordinatorLoadInProgress {
		t.Fatal(r.err)
	}
	for range 4 {
		<-g.r.loading
	}
	g.awaitActive()
	g.mustSet("k1", "a")
}

// TestResponseWaitsForTheHighWatermark: a request is answered, and its records are
// visible to reads, only once they are committed. A request without records waits until
// the state that it read is committed.
func TestResponseWaitsForTheHighWatermark(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	g.log.mu.Lock()
	g.log.hold = true
	g.log.mu.Unlock()
	write := g.start(set("k1", "b"))
	look := g.start(func(s *kv) (coordinator.Result[string], error) {
		v, _ := s.m.Get("k1", 1<<62)
		return coordinator.Result[string]{Response: "saw " + v}, nil
	})
	g.wantState("k1=a")
	select {
	case r := <-write:
		t.Fatalf("answered before the commit: %+v", r)
	case r := <-look:
		t.Fatalf("answered before the commit: %+v", r)
	default:
	}
	g.log.release(2)
	if r := g.wait(write); r.err != nil || r.v != "set k1" {
		t.Fatalf("%+v", r)
	}
	if r := g.wait(look); r.err != nil || r.v != "saw b" {
		t.Fatalf("%+v", r)
	}
	g.wantState("k1=b")
}

// TestBatching: requests that arrive during an append share the next batch.
func TestBatching(t *testing.T) {
	g := newRig(t, nil).elect()
	g.log.gate = make(chan struct{})
	first := g.start(set("k0", "x"))
	g.log.gate <- struct{}{}
	if r := g.wait(first); r.err != nil {
		t.Fatal(r.err)
	}
	// The first append holds one or more of these. The others arrive during it and
	// share the next batches.
	var chans []chan result
	for i := range 100 {
		chans = append(chans, g.start(set(fmt.Sprint("k", i%10), fmt.Sprint(i))))
	}
	close(g.log.gate)
	for _, ch := range chans {
		if r := g.wait(ch); r.err != nil {
			t.Fatal(r.err)
		}
	}
	g.log.mu.Lock()
	appends, end := g.log.appends, g.log.end
	g.log.mu.Unlock()
	if end != 101 || appends > 20 {
		t.Fatalf("%d records in %d batches", end, appends)
	}
}

func TestFixedLinger(t *testing.T) {
	g := newRig(t, func(o *Options[*kv]) { o.LingerMs = 5 }).elect()
	var chans []chan result
	for i := range 20 {
		chans = append(chans, g.start(set(fmt.Sprint("k", i%10), fmt.Sprint(i))))
	}
	for _, ch := range chans {
		if r := g.wait(ch); r.err != nil {
			t.Fatal(r.err)
		}
	}
	g.wantState("k0=10 k1=11 k2=12 k3=13 k4=14 k5=15 k6=16 k7=17 k8=18 k9=19")
}

// TestFailedAppendLeavesNoTrace: clients get the error code that Kafka's coordinators use
// for each error of the log, and the shard continues from its state before the append.
func TestFailedAppendLeavesNoTrace(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	for code, want := range map[kerrors.Code]kerrors.Code{
		kerrors.NotEnoughReplicas: kerrors.CoordinatorNotAvailable, kerrors.UnknownTopicOrPartition: kerrors.CoordinatorNotAvailable,
		kerrors.RequestTimedOut: kerrors.CoordinatorNotAvailable, kerrors.NotEnoughReplicasAfterAppend: kerrors.CoordinatorNotAvailable,
		kerrors.NotLeaderOrFollower: kerrors.NotCoordinator, kerrors.KafkaStorageError: kerrors.NotCoordinator,
		kerrors.MessageTooLarge: kerrors.UnknownServerError, kerrors.RecordListTooLarge: kerrors.UnknownServerError,
	} {
		g.log.mu.Lock()
		g.log.failNext = fmt.Errorf("append: %w", code)
		g.log.mu.Unlock()
		if r := g.write(set("k1", "lost")); kerrors.CodeOf(r.err) != want {
			t.Errorf("%v becomes %v, want %v", code, r.err, want)
		}
		g.wantState("k1=a")
	}
	g.mustSet("k2", "b")
	g.wantState("k1=a k2=b")
	if r := g.write(func(*kv) (coordinator.Result[string], error) {
		return coordinator.Result[string]{}, kerrors.IllegalGeneration
	}); kerrors.CodeOf(r.err) != kerrors.IllegalGeneration {
		t.Errorf("the core's own error becomes %v", r.err)
	}
}

func TestTooLargeForABatch(t *testing.T) {
	g := newRig(t, nil)
	g.log.maxBatch = 1000
	g.elect()
	if r := g.write(set("k1", strings.Repeat("x", 1000))); kerrors.CodeOf(r.err) != kerrors.UnknownServerError {
		t.Fatal(r.err)
	}
	var chans []chan result
	for i := range 10 { // together they need several batches
		chans = append(chans, g.start(set(fmt.Sprint("k", i), strings.Repeat("y", 300))))
	}
	for _, ch := range chans {
		if r := g.wait(ch); r.err != nil {
			t.Fatal(r.err)
		}
	}
	for _, b := range g.log.batches {
		if len(b) > 1000 {
			t.Fatalf("a batch of %d bytes", len(b))
		}
	}
	g.log.mu.Lock()
	g.log.maxBatch = 2000 // max.message.bytes of the topic is in force at once
	g.log.mu.Unlock()
	g.mustSet("k1", strings.Repeat("x", 1000))
}

// TestNonAtomicRecordsAreSplit: non-atomic records that do not fit one batch are spread
// over several, and the request is answered once, when the last one is committed.
func TestNonAtomicRecordsAreSplit(t *testing.T) {
	g := newRig(t, nil)
	g.log.maxBatch = 1000
	g.elect()
	var recs []coordinator.Record
	for i := range 50 {
		recs = append(recs, coordinator.Record{Key: []byte(fmt.Sprint("k", i%10)), Value: []byte(strings.Repeat("z", 100))})
	}
	ch := g.start(func(*kv) (coordinator.Result[string], error) {
		return coordinator.Result[string]{Records: recs, Response: "swept", NonAtomic: true}, nil
	})
	if r := g.wait(ch); r.err != nil || r.v != "swept" {
		t.Fatalf("%+v", r)
	}
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	if g.log.end != 50 || len(g.log.batches) < 6 {
		t.Fatalf("%d records in %d batches", g.log.end, len(g.log.batches))
	}
	if len(ch) != 0 {
		t.Fatal("answered twice")
	}
}

func TestLeadingRecordsShareABatchOrNothingIsWritten(t *testing.T) {
	for _, c := range []struct {
		sizes         []int
		batches, kept int
	}{
		{[]int{400, 400, 400, 400, 400}, 3, 5},
		{[]int{600, 600, 10}, 0, 0},
		{[]int{400, 400, 400, 1000, 10}, 0, 0},
	} {
		g := newRig(t, nil)
		g.log.maxBatch = 1000
		g.elect()
		res := coordinator.Result[string]{Leading: 2}
		for i, size := range c.sizes {
			res.Records = append(res.Records, coordinator.Record{Key: []byte(fmt.Sprint("k", i)), Value: make([]byte, size)})
		}
		r := g.write(func(*kv) (coordinator.Result[string], error) { return res, nil })
		g.log.mu.Lock()
		if (r.err == nil) != (c.kept > 0) || int(g.log.end) != c.kept || len(g.log.batches) != c.batches {
			t.Errorf("%v: %d records in %d batches, %v", c.sizes, g.log.end, len(g.log.batches), r.err)
		}
		g.log.mu.Unlock()
	}
}

// queue starts all requests so that the shard takes them in one turn. Before that turn,
// it calls prepare.
func (g *rig) queue(prepare func(), ops ...func(*kv) (coordinator.Result[string], error)) []chan result {
	g.t.Helper()
	var chans []chan result
	if r := g.write(func(*kv) (coordinator.Result[string], error) {
		for _, op := range ops {
			chans = append(chans, g.start(op))
		}
		prepare()
		return coordinator.Result[string]{}, nil
	}); r.err != nil {
		g.t.Fatal(r.err)
	}
	return chans
}

// TestRequestFailsWithTheBatchThatItHadToAppend: the records of a request do not fit, so
// the shard appends the present batch first, and the log refuses it. The request has read
// what is then reverted. So it fails too, and leaves no record. The next one succeeds.
func TestRequestFailsWithTheBatchThatItHadToAppend(t *testing.T) {
	for _, split := range []bool{false, true} {
		t.Run(fmt.Sprint("split=", split), func(t *testing.T) {
			g := newRig(t, nil)
			g.log.maxBatch = 1000
			g.elect()
			g.mustSet("k0", "a")
			copies := func(s *kv) (coordinator.Result[string], error) { // k1 to k2 and on
				v, _ := s.m.Get("k1", 1<<62)
				res := coordinator.Result[string]{Response: "copied", NonAtomic: split}
				for i := 2; i < 4 || split && i < 8; i++ {
					res.Records = append(res.Records, coordinator.Record{Key: []byte(fmt.Sprint("k", i)), Value: []byte(v)})
				}
				return res, nil
			}
			chans := g.queue(func() {
				g.log.mu.Lock()
				g.log.failNext = kerrors.NotEnoughReplicas
				g.log.mu.Unlock()
			}, set("k1", strings.Repeat("x", 400)), copies, set("k9", "b"))
			for i, want := range []kerrors.Code{kerrors.CoordinatorNotAvailable, kerrors.CoordinatorNotAvailable, kerrors.None} {
				if r := g.wait(chans[i]); kerrors.CodeOf(r.err) != want {
					t.Errorf("request %d: %v, want %v", i, r.err, want)
				}
			}
			g.wantState("k0=a k9=b")
			if len(chans[1]) != 0 {
				t.Error("answered twice")
			}
		})
	}
}

// TestNothingIsDecidedOnAStateThatDiffersFromTheLog: in the middle of a turn, the shard
// notices that somebody else wrote to its log. The requests behind are refused until it
// has loaded again, and write nothing.
func TestNothingIsDecidedOnAStateThatDiffersFromTheLog(t *testing.T) {
	g := newRig(t, nil)
	g.log.maxBatch = 1000
	g.elect()
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1, []byte("k5"), []byte("foreign"))
	foreign, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	big := strings.Repeat("x", 600)
	chans := g.queue(func() {
		g.log.mu.Lock()
		g.log.appendLocked(foreign)
		g.log.mu.Unlock()
	}, set("k1", big), set("k2", big), set("k3", "c"))
	for i, want := range []kerrors.Code{kerrors.NotCoordinator, kerrors.NotCoordinator, kerrors.CoordinatorLoadInProgress} {
		if r := g.wait(chans[i]); kerrors.CodeOf(r.err) != want {
			t.Errorf("request %d: %v, want %v", i, r.err, want)
		}
	}
	g.awaitActive()
	g.mustSet("k4", "d")
	g.wantState("k1=" + big + " k4=d k5=foreign")
}

func TestWriteTimeout(t *testing.T) {
	g := newRig(t, func(o *Options[*kv]) { o.WriteTimeout = 5 * time.Millisecond }).elect()
	g.log.mu.Lock()
	g.log.hold = true
	g.log.mu.Unlock()
	if r := g.write(set("k1", "a")); kerrors.CodeOf(r.err) != kerrors.CoordinatorNotAvailable {
		t.Fatal(r.err)
	}
	g.log.release(1)
	g.wantState("k1=a") // the record was committed after the request had timed out
}

// TestPanicFencesTheShardOnly: the request that panics fails, the shard loads again and
// still has everything that was committed.
func TestPanicFencesTheShardOnly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newRig(t, nil).elect()
		g.mustSet("k1", "a")
		r := g.write(func(*kv) (coordinator.Result[string], error) { panic("bad request") })
		if kerrors.CodeOf(r.err) != kerrors.UnknownServerError {
			t.Fatal(r.err)
		}
		g.awaitActive()
		g.wantState("k1=a")
		// A panic between two records of a request reverts the first one too.
		r = g.write(func(s *kv) (coordinator.Result[string], error) {
			s.boom = "k3"
			return coordinator.Result[string]{Records: []coordinator.Record{{Key: []byte("k2"), Value: []byte("x")}, {Key: []byte("k3"), Value: []byte("x")}}}, nil
		})
		if r.err == nil {
			t.Fatal("no error")
		}
		g.awaitActive()
		g.wantState("k1=a")
		g.mustSet("k3", "now")
		g.wantState("k1=a k3=now")
	})
}

// TestForeignRecords: when somebody else appends to the partition, the shard notices,
// loads again and includes those records, whether it writes before or after them.
func TestForeignRecords(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	b := record.NewBuilder(record.BuilderOptions{})
	b.Append(1, []byte("k5"), []byte("foreign"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	g.log.mu.Lock()
	g.log.appendLocked(batch)
	g.log.mu.Unlock()
	r := g.write(set("k1", "b")) // lands one offset further than expected
	if kerrors.CodeOf(r.err) != kerrors.NotCoordinator {
		t.Fatal(r.err)
	}
	g.awaitActive()
	g.wantState("k1=b k5=foreign")
	g.mustSet("k2", "c")
	g.wantState("k1=b k2=c k5=foreign")
}

// TestLoadGoesOverHoles: compaction or a power cut removed records from the middle and
// the end of the log. The shard loads the others, and appends its next record at the
// log's end.
func TestLoadGoesOverHoles(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	g.mustSet("k2", "b")
	g.mustSet("k3", "c")
	g.mustSet("k4", "d")
	g.log.mu.Lock()
	g.log.batches = [][]byte{g.log.batches[0], g.log.batches[2]}
	g.log.epoch = 2
	g.log.mu.Unlock()
	g.r.OnElected(tp0, 2)
	g.wantState("k1=a k3=c")
	g.mustSet("k5", "e")
	g.wantState("k1=a k3=c k5=e")
	g.log.mu.Lock()
	defer g.log.mu.Unlock()
	if got := record.Batch(g.log.batches[2]).BaseOffset(); len(g.log.batches) != 3 || got != 4 {
		t.Errorf("%d batches, the newest at offset %d; want 3 and 4", len(g.log.batches), got)
	}
}

func TestCorruptLogDoesNotLoad(t *testing.T) {
	g := newRig(t, nil).elect()
	g.mustSet("k1", "a")
	g.log.mu.Lock()
	g.log.batches[0][len(g.log.batches[0])-1] ^= 1
	g.log.epoch = 2
	g.log.mu.Unlock()
	g.r.OnElected(tp0, 2)
	for {
		_, err := g.read()
		if code := kerrors.CodeOf(err); code == kerrors.NotCoordinator {
			return
		} else if code != kerrors.CoordinatorLoadInProgress {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond)
	}
}

// TestFailedLoadIsTriedAgain: a shard whose log could not be read for a moment loads
// again by itself. Kafka waits for the next election, which a single node never has.
func TestFailedLoadIsTriedAgain(t *testing.T) {
	g := newRig(t, func(o *Options[*kv]) { o.LoadRetry = time.Millisecond }).elect()
	g.mustSet("k1", "a")
	g.log.mu.Lock()
	g.log.unread, g.log.epoch = 3, 2
	g.log.mu.Unlock()
	g.elect()
	g.wantState("k1=a")
	g.mustSet("k2", "b")
}

func TestQueueIsBounded(t *testing.T) {
	g := newRig(t, func(o *Options[*kv]) { o.MaxQueued = 10 }).elect()
	g.log.mu.Lock()
	g.log.hold = true
	g.log.mu.Unlock()
	var refused int
	var chans []chan result
	for i := range 100 {
		ch := g.start(set("k1", fmt.Sprint(i)))
		select {
		case r := <-ch:
			if kerrors.CodeOf(r.err) != kerrors.CoordinatorNotAvailable {
				t.Fatal(r.err)
			}
			refused++
		default:
			chans = append(chans, ch)
		}
	}
	if refused == 0 {
		t.Fatal("nothing was refused")
	}
	g.log.mu.Lock()
	g.log.hold = false
	g.log.mu.Unlock()
	for _, ch := range chans {
		for len(ch) == 0 {
			g.log.mu.Lock()
			end := g.log.end
			g.log.mu.Unlock()
			g.log.release(end)
			time.Sleep(time.Millisecond)
		}
	}
}

// TestConcurrentResignations: every request is answered exactly once while the
// shard comes and goes.
func TestConcurrentResignations(t *testing.T) {
	g := newRig(t, nil).elect()
	var wg sync.WaitGroup
	stop := make(chan struct{})
	for w := range 4 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				r := g.write(set(fmt.Sprint("k", w), fmt.Sprint(i)))
				if code := kerrors.CodeOf(r.err); code != kerrors.None && code != kerrors.NotCoordinator && code != kerrors.CoordinatorLoadInProgress {
					t.Error(r.err)
				}
			}
		})
	}
	for range 50 {
		g.r.OnResigned(tp0)
		g.log.mu.Lock()
		g.log.epoch++
		g.log.mu.Unlock()
		g.elect()
	}
	close(stop)
	wg.Wait()
	// The state in memory equals the replay of the log.
	before, err := g.read()
	if err != nil {
		t.Fatal(err)
	}
	g.log.mu.Lock()
	g.log.epoch++
	g.log.mu.Unlock()
	g.elect()
	g.wantState(before)
	if errors.Is(err, errUnloaded) {
		t.Fatal(err)
	}
}

// TestALateLoadTakesNothing: a slow load ends after the broker was elected again, when a
// new shard serves the partition. The old shard must not replace the new one as the
// listener for the high watermark: the new one's writes would never be answered.
func TestALateLoadTakesNothing(t *testing.T) {
	begun, late := make(chan struct{}), make(chan struct{})
	first := true // no data race: begun orders the two loaders
	g := newRig(t, func(o *Options[*kv]) {
		o.NewShard = func(types.TopicPartition, int32) *kv {
			if first {
				first = false
				close(begun)
				<-late
			}
			return newKV()
		}
	})
	g.r.OnElected(tp0, 1)
	<-begun
	g.log.mu.Lock()
	g.log.epoch = 2
	g.log.mu.Unlock()
	g.elect()
	g.mustSet("k", "a")
	loaders := len(g.r.loading)
	close(late)
	for len(g.r.loading) == loaders {
		time.Sleep(time.Millisecond)
	}
	g.mustSet("k", "b")
}
