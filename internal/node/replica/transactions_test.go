package replica

import (
	"testing"

	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

func TestOpenTransactionsLooksOnlyAtPartitionsThatMayHaveOne(t *testing.T) {
	r := newLeaderRig(t, func(*rig) {})
	records, _ := manyPartitions(idlePartitions, self)
	r.apply(records...)
	want := func(when string, open, watched int) {
		t.Helper()
		got := r.m.OpenTransactions()
		looked := 0
		r.m.unstable.each(func(*Partition) bool { looked++; return true })
		if len(got) != open || looked != watched {
			t.Fatalf("%s: the open transactions are %+v, and the next call looks at %d partitions", when, got, looked)
		}
	}
	want("without records", 0, 0)

	producer := record.Producer{ID: 7}
	b := record.NewBuilder(record.BuilderOptions{HasProducer: true, ProducerID: producer.ID, Transactional: true})
	b.Append(1000, nil, []byte("x"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	admission := r.m.Guard(first.TopicPartition(), producer, 0, false)
	if res := r.produceAll(&ProduceInput{Acks: 1, Version: 9, Partitions: []ProducePartition{{TP: first, Records: batch, Admission: admission}}}); res[0].Err != nil {
		t.Fatal(res[0].Err)
	}
	want("before the follower has the record", 0, 1)
	r.follow(0)
	want("when the record is committed", 1, 1)
	want("after a time without any change", 1, 1)

	r.changeLeader(topicID(1), 0, 2)
	want("as a follower", 0, 0)
	r.changeLeader(topicID(1), 0, self)
	want("as the leader again", 1, 1)

	if _, err := r.m.AppendMarker(MarkerAppend{TP: first.TopicPartition(), LeaderEpoch: -1, Marker: record.Marker{Producer: producer}}); err != nil {
		t.Fatal(err)
	}
	want("before the marker is committed", 0, 1)
}
