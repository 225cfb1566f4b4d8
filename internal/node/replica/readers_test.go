package replica

import (
	"fmt"
	"testing"

	"github.com/tidemark-io/tidemark/internal/extension/readerreport"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
)

func client(id, host string, conn uint64) (*Client, chan struct{}) {
	gone := make(chan struct{})
	return &Client{ID: id, Host: host, Conn: conn, Gone: gone}, gone
}

func positions(r *readers, epoch int32, nowMs int64) string {
	text := ""
	for _, k := range r.all(epoch, nowMs) {
		text += fmt.Sprintf("%s@%s %d %d/%d; ", k.ClientID, k.Host, k.Position, k.IdleMs, k.ReadingMs)
	}
	return text
}

// TestReaders checks what a leader remembers of its consumers.
func TestReaders(t *testing.T) {
	var r readers
	want := func(nowMs int64, text string) {
		t.Helper()
		if got := positions(&r, 5, nowMs); got != text {
			t.Errorf("%s\nwant %s", got, text)
		}
	}
	a, goneA := client("app", "10.0.0.1", 1)
	twin, _ := client("app", "10.0.0.1", 2)
	r.note(5, a, 100, 100, 1000)
	r.note(5, a, 100, 100, 3000) // waits at the end
	want(4000, "app@10.0.0.1 100 1000/3000; ")
	r.note(5, twin, 50, 50, 4000) // another consumer of the same name
	want(4000, "app@10.0.0.1 100 1000/3000; app@10.0.0.1 50 0/0; ")
	close(goneA)
	again, _ := client("app", "10.0.0.1", 3)
	r.note(5, again, 100, 100, 5000) // the first one has connected again
	want(5000, "app@10.0.0.1 100 0/4000; app@10.0.0.1 50 1000/1000; ")
	if got := positions(&r, 6, 5000); got != "" {
		t.Errorf("another leader epoch has %s", got)
	}
	r.note(6, a, 7, 7, 6000)
	if got := positions(&r, 6, 6000); got != "app@10.0.0.1 7 0/0; " {
		t.Errorf("the next leader epoch has %s", got)
	}
}

func TestAReaderThatBeginsLowerIsANewOne(t *testing.T) {
	var r readers
	old, gone := client("rdkafka", "10.0.0.1", 1)
	r.note(1, old, 900, 900, 1000)
	close(gone)
	young, _ := client("rdkafka", "10.0.0.1", 2)
	r.note(1, young, 0, 0, 300_000)
	if got := positions(&r, 1, 301_000); got != "rdkafka@10.0.0.1 0 1000/1000; " {
		t.Error(got)
	}
}

// TestReadersAreBounded checks that consumers that are gone make room first.
func TestReadersAreBounded(t *testing.T) {
	var r readers
	stays, _ := client("stays", "h", 1)
	r.note(1, stays, 1, 1, 0)
	for i := range uint64(10 * readerreport.MaxReaders) {
		c, gone := client(fmt.Sprint("console-", i), "h", i+2)
		r.note(1, c, 1, 1, int64(i)+1)
		close(gone)
	}
	if n := len(r.list); n != readerreport.MaxReaders || r.list[0].client.ID != "stays" {
		t.Errorf("%d readers, the first is %s", n, r.list[0].client.ID)
	}
}

// TestNoteAllocatesNothing: every Fetch of a consumer comes through here.
func TestNoteAllocatesNothing(t *testing.T) {
	var r readers
	c, _ := client("app", "h", 1)
	r.note(1, c, 0, 0, 0)
	position := int64(0)
	if n := testing.AllocsPerRun(100, func() { position++; r.note(1, c, position, position, position) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkNote(b *testing.B) {
	var r readers
	for i := range uint64(4) {
		c, _ := client("app", "h", i)
		r.note(1, c, 0, 0, 0)
	}
	c, _ := client("app", "h", 3)
	for i := range int64(b.N) {
		r.note(1, c, i, i, i)
	}
}

// TestFetchLeavesPosition checks the way from a Fetch to ListOffsets: a consumer that got
// everything is at the end, and one whose response was cut is where it began.
func TestFetchLeavesPosition(t *testing.T) {
	r := newRig(t, vfs.NewMem())
	r.start()
	defer r.stop(true)
	id := topicID(1)
	r.topic("t", id, 1, 0)
	tp := tpID("t", id, 0)
	for range 3 {
		r.mustProduce(-1, tp, batchOf(t, 1, "x"))
	}
	for i, maxBytes := range []int32{1 << 20, 1} {
		in := consumerFetch(0, fetchPart(tp, 1))
		in.Partitions[0].MaxBytes = maxBytes
		c, _ := client(fmt.Sprint("c", i), "h", uint64(i))
		in.Client = *c
		r.m.Fetch(in, release)
	}
	follower := consumerFetch(0, fetchPart(tp, 0))
	follower.ReplicaID = -2 // a debugging consumer is no member of a group
	r.m.Fetch(follower, release)
	got := r.m.ListOffsets(&ListOffsetsInput{ReplicaID: -1, Version: 8, Readers: true, Partitions: []ListOffsetsPartition{{TP: tp.TopicPartition(), CurrentLeaderEpoch: -1, Timestamp: TimestampLatest}}})
	if readers := got[0].Readers; len(readers) != 2 || readers[0].Position != 3 || readers[1].Position != 1 {
		t.Errorf("%+v", got)
	}
}

func TestAReaderKeepsItsBeginningOnlyIfItGoesOnWhereItWas(t *testing.T) {
	var r readers
	for i, c := range []struct{ from, position, began int64 }{{10, 20, 10}, {20, 30, 10}, {50, 50, 50}, {0, 50, 0}} {
		consumer, gone := client("rdkafka", "10.0.0.1", uint64(i))
		r.note(1, consumer, c.from, c.position, 1000)
		close(gone)
		if got := r.all(1, 1000); len(got) != 1 || got[0].Began != c.began {
			t.Errorf("%+v gives %+v", c, got)
		}
	}
}

func TestAReaderRepeatsOnlyWhileItGoesBackToOneOffset(t *testing.T) {
	for step, want := range []int64{8000, 0} {
		var r readers
		c, _ := client("app", "10.0.0.1", 1)
		for i := range int64(10) {
			r.note(1, c, i*int64(step), 100, i*1000)
			r.note(1, c, 100, 100, i*1000+1)
		}
		now, later := r.all(1, 10_000)[0], r.all(1, 60_000)[0]
		if now.RepeatedMs != want || later.RepeatedMs != 0 {
			t.Errorf("with steps of %d: %+v, and later %+v", step, now, later)
		}
	}
}
