package cluster

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// model is what the cluster has acknowledged. Its lock guards all that can be reached from it.
type model struct {
	sync.Mutex
	topics map[string]*topicModel
	writes int64 // the id of the newest write
}

// topicModel is one life of a topic: a topic that is created again gets a new one.
type topicModel struct {
	name       string
	id         [16]byte
	compacted  bool
	settings   map[string]string
	partitions []*partitionModel
	// The smallest retention that the topic has ever had. Records beyond it may be gone.
	retentionMs, retentionBytes int64
}

type partitionModel struct {
	topic   *topicModel
	index   int32
	writes  map[int64]*write
	end     int64 // the offset after the newest acknowledged record
	trimmed int64 // DeleteRecords was asked to delete the offsets below
	// abandoned is the end of the log when tiering was last turned off, which deletes what only the bucket has.
	abandoned int64
	commits   map[string]*commitModel
	// added is set if the topic grew by this partition. Coordinators then commit its log start.
	added bool
	// sequence is the next one of the idempotent producer. unanswered is a batch that it has
	// to send again.
	sequence   int32
	unanswered []*write
}

// write is one record. Its id is in a header, so that tombstones have one too.
type write struct {
	id        int64
	key       string
	tombstone bool
	timeMs    int64
	offset    int64 // -1 until it is acknowledged
	// hidden is set in a transaction that is not known to have committed.
	hidden bool
}

// commitModel has the offsets that a group may have for a partition.
type commitModel struct {
	acked int64 // -1 if there is none
	// Commits that failed may count until the next one succeeds. One that ran into the client's
	// timeout may arrive at any later time.
	failed, late []int64
}

// maxOffsetBytes is more than any record or marker of the load takes in a log.
const maxOffsetBytes = 400

func (w *write) value() []byte {
	if w.tombstone {
		return nil
	}
	return fmt.Appendf(nil, "%0100d", w.id)
}

func (w *write) String() string {
	kind := "value"
	if w.tombstone {
		kind = "tombstone"
	}
	return fmt.Sprintf("write %d (%s of %s at offset %d, sent at %s)", w.id, kind, w.key, w.offset, time.UnixMilli(w.timeMs).Format(clock))
}

func (p *partitionModel) String() string { return fmt.Sprintf("%s-%d", p.topic.name, p.index) }

// allPartitions returns the partitions of all topics, in a fixed order.
func (m *model) allPartitions() (all []*partitionModel) {
	m.Lock()
	defer m.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.topics)) {
		all = append(all, m.topics[name].partitions...)
	}
	return all
}

// exists reports whether a partition's topic has not been deleted.
func (m *model) exists(p *partitionModel) bool {
	m.Lock()
	defer m.Unlock()
	return m.topics[p.topic.name] == p.topic
}

func newTopicModel(name string, compacted bool) *topicModel {
	return &topicModel{name: name, compacted: compacted, settings: map[string]string{}, retentionMs: math.MaxInt64, retentionBytes: math.MaxInt64}
}

func (t *topicModel) addPartition() *partitionModel {
	p := &partitionModel{topic: t, index: int32(len(t.partitions)), writes: map[int64]*write{}, commits: map[string]*commitModel{}}
	t.partitions = append(t.partitions, p)
	return p
}

func (t *topicModel) set(key, value string) {
	t.settings[key] = value
	switch n, _ := strconv.ParseInt(value, 10, 64); {
	case key == "retention.ms" && n >= 0:
		t.retentionMs = min(t.retentionMs, n)
	case key == "retention.bytes" && n >= 0:
		t.retentionBytes = min(t.retentionBytes, n)
	}
}

func (p *partitionModel) acknowledge(batch []*write, offset int64) {
	for i, w := range batch {
		w.offset = offset + int64(i)
	}
	p.end = max(p.end, offset+int64(len(batch)))
}

func (p *partitionModel) commitsOf(group string) *commitModel {
	if p.commits[group] == nil {
		p.commits[group] = &commitModel{acked: -1}
	}
	return p.commits[group]
}

// mayHave reports whether a group may have an offset, which is -1 for none.
func (p *partitionModel) mayHave(group string, offset int64) bool {
	c := p.commitsOf(group)
	if p.added && c.acked < 0 && offset <= p.end {
		return true
	}
	return offset == c.acked || slices.Contains(c.failed, offset) || slices.Contains(c.late, offset)
}

// reading is what one replica has of a partition.
type reading struct {
	start   int64
	records []*kgo.Record
	// raw is set if the records of aborted transactions were not left out.
	raw bool
}

// judge returns the first way in which a reading breaks a promise. No write may be under way.
func (p *partitionModel) judge(r reading, nowMs int64) error {
	found, newestFound, err := p.identify(r)
	if err != nil {
		return err
	}
	for _, w := range p.needed() {
		switch older := newestFound[w.key]; {
		case found[w.id]:
		case p.topic.compacted && older != nil:
			return fmt.Errorf("%v is missing, and the older %v has taken its place", w, older)
		case w.tombstone && p.topic.compacted:
		case w.offset >= r.start:
			return fmt.Errorf("%v is lost; the log starts at %d", w, r.start)
		case !p.mayBeDeleted(w, nowMs):
			return fmt.Errorf("%v is below the log start %d, which neither retention nor DeleteRecords allows", w, r.start)
		}
	}
	return nil
}

// identify checks that each record is a write, unchanged and at its acknowledged offset. It
// returns their ids, and the newest write of each key.
func (p *partitionModel) identify(r reading) (map[int64]bool, map[string]*write, error) {
	found, newest, next := map[int64]bool{}, map[string]*write{}, int64(0)
	for _, rec := range r.records {
		var w *write
		if len(rec.Headers) == 1 {
			id, _ := strconv.ParseInt(string(rec.Headers[0].Value), 10, 64)
			w = p.writes[id]
		}
		switch {
		case rec.Offset < next:
			return nil, nil, fmt.Errorf("offset %d follows %d", rec.Offset, next-1)
		case w == nil:
			return nil, nil, fmt.Errorf("nobody wrote the record at offset %d to this partition: %s=%s", rec.Offset, rec.Key, rec.Value)
		case w.hidden && r.raw:
			continue
		case w.hidden:
			return nil, nil, fmt.Errorf("offset %d shows %v, whose transaction was aborted", rec.Offset, w)
		case rec.Offset != w.offset:
			return nil, nil, fmt.Errorf("%v is at offset %d", w, rec.Offset)
		case string(rec.Key) != w.key || string(rec.Value) != string(w.value()) || rec.Timestamp.UnixMilli() != w.timeMs:
			return nil, nil, fmt.Errorf("%v has become %s=%s of %v", w, rec.Key, rec.Value, rec.Timestamp)
		}
		found[w.id], newest[w.key], next = true, w, rec.Offset+1
	}
	return found, newest, nil
}

// needed returns the writes that the cleaner has to keep, in the order of their offsets.
func (p *partitionModel) needed() []*write {
	all := slices.DeleteFunc(slices.Collect(maps.Values(p.writes)), func(w *write) bool { return w.hidden })
	slices.SortFunc(all, func(a, b *write) int { return int(a.offset - b.offset) })
	if !p.topic.compacted {
		return all
	}
	newest := map[string]*write{}
	for _, w := range all {
		newest[w.key] = w
	}
	return slices.DeleteFunc(all, func(w *write) bool { return newest[w.key] != w })
}

func (p *partitionModel) mayBeDeleted(w *write, nowMs int64) bool {
	return w.offset < max(p.trimmed, p.abandoned) || nowMs-w.timeMs > p.topic.retentionMs || (p.end-w.offset)*maxOffsetBytes > p.topic.retentionBytes
}

// TestModelJudgesReadings shows that the operator's judge can tell each kind of harm from what
// compaction and retention may do.
func TestModelJudgesReadings(t *testing.T) {
	writes := []*write{{key: "a"}, {key: "b"}, {key: "a"}, {key: "b", tombstone: true}, {key: "a", hidden: true}, {key: "c"}}
	for _, test := range []struct {
		name           string
		compacted, raw bool
		setting        [2]string
		trimmed, start int64
		ids            []int64 // of the records, which are also their offsets
		moved, fine    bool
	}{
		{name: "everything", ids: []int64{0, 1, 2, 3, 5}, fine: true},
		{name: "a lost record", ids: []int64{0, 2, 3, 5}},
		{name: "a lost end", ids: []int64{0, 1, 2, 3}},
		{name: "another order", ids: []int64{1, 0, 2, 3, 5}},
		{name: "another offset", ids: []int64{0, 1, 2, 3, 5}, moved: true},
		{name: "a foreign record", ids: []int64{0, 1, 2, 3, 5, 6}},
		{name: "an aborted record", ids: []int64{0, 1, 2, 3, 4, 5}},
		{name: "an aborted record on disk", raw: true, ids: []int64{0, 1, 2, 3, 4, 5}, fine: true},
		{name: "trimmed", trimmed: 2, start: 2, ids: []int64{2, 3, 5}, fine: true},
		{name: "trimmed too far", trimmed: 1, start: 2, ids: []int64{2, 3, 5}},
		{name: "expired", setting: [2]string{"retention.ms", "999"}, start: 6, fine: true},
		{name: "expired too early", setting: [2]string{"retention.ms", "1000"}, start: 6},
		{name: "beyond the size", setting: [2]string{"retention.bytes", "1600"}, start: 2, ids: []int64{2, 3, 5}, fine: true},
		{name: "within the size", setting: [2]string{"retention.bytes", "1600"}, start: 3, ids: []int64{3, 5}},
		{name: "cleaned", compacted: true, ids: []int64{2, 5}, fine: true},
		{name: "a lost key", compacted: true, ids: []int64{3, 5}},
		{name: "an old value", compacted: true, ids: []int64{0, 3, 5}},
		{name: "a deleted key", compacted: true, ids: []int64{1, 2, 5}},
	} {
		topic := newTopicModel("t", test.compacted)
		topic.set(test.setting[0], test.setting[1])
		p := topic.addPartition()
		p.trimmed = test.trimmed
		for i, w := range writes {
			w.id = int64(i)
			p.writes[w.id] = w
		}
		p.acknowledge(writes, 0)
		r := reading{start: test.start, raw: test.raw}
		for _, id := range test.ids {
			w := writes[id%int64(len(writes))]
			r.records = append(r.records, &kgo.Record{Offset: id, Key: []byte(w.key), Value: w.value(), Timestamp: time.UnixMilli(0),
				Headers: []kgo.RecordHeader{{Value: fmt.Append(nil, id)}}})
		}
		if test.moved {
			r.records[len(r.records)-1].Offset++
		}
		if err := p.judge(r, 1000); (err == nil) != test.fine {
			t.Errorf("%s: the verdict is %v", test.name, err)
		}
	}
}
