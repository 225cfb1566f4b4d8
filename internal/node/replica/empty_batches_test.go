package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/tidemark-io/tidemark/internal/node/config"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/protocol/record"
)

var compactedPartition = tpID("t", topicID(1), 0)

// rigWithEmptyBatches returns a leader that has copied a compacted log and was then restarted. The log has a batch of
// two offsets for each letter of layout: with records for 'r', and empty for '-'. The topic is no longer compacted, so
// no cleaner changes it.
func rigWithEmptyBatches(t testing.TB, layout string, segmentBytes int) *rig {
	t.Helper()
	r := newRig(t, vfs.NewMem())
	cfg := config.DefaultTopicConfig()
	cfg.SegmentBytes = segmentBytes
	r.cfg["t"] = cfg
	r.start()
	r.topic("t", topicID(1), 1, 0)
	var batches []byte
	for i, kind := range layout {
		builder := record.NewBuilder(record.BuilderOptions{BaseOffset: 2 * int64(i)})
		builder.Append(1000, nil, []byte("first"))
		builder.Append(1000, nil, []byte("second"))
		b, err := builder.Build()
		if err != nil {
			t.Fatal(err)
		}
		if kind == '-' {
			b = record.AppendEmpty(nil, b)
		}
		batches = append(batches, b...)
	}
	l, _ := r.logs.Get(compactedPartition.TopicPartition())
	if _, err := l.AppendAsFollower(batches, 0); err != nil {
		t.Fatal(err)
	}
	r.stop(true)
	r.start()
	r.replayAll()
	return r
}

// fetchedBatches returns the whole batches of the response to a fetch, as their letters and indexes in the layout,
// and the offset after them.
func (r *rig) fetchedBatches(in *FetchInput) (batches []string, next int64) {
	r.t.Helper()
	res := r.fetchAll(in)[0]
	defer res.Records.Release()
	if res.ErrorCode != 0 {
		r.t.Fatal(res.Code())
	}
	var data []byte
	for c := range res.Records.Chunks() {
		buf := make([]byte, c.Range.Len)
		if n, err := c.Range.File.ReadAt(buf, c.Range.Pos); n < len(buf) {
			r.t.Fatal(err)
		}
		data = append(data, buf...)
	}
	for b, err := range record.Batches(data) {
		if err != nil {
			break
		}
		kind := 'r'
		if b.Count() == 0 {
			kind = '-'
		}
		batches = append(batches, fmt.Sprintf("%c%d", kind, b.BaseOffset()/2))
		next = b.NextOffset()
	}
	return batches, next
}

func TestOnlyConsumersAreSparedEmptyBatches(t *testing.T) {
	r := rigWithEmptyBatches(t, "--r--rr--", 1<<20)
	defer r.stop(false)
	for name, c := range map[string]struct {
		change func(*FetchInput)
		want   string
	}{
		"a consumer":               {func(*FetchInput) {}, "r2 r5 r6"},
		"read_committed":           {func(in *FetchInput) { in.ReadCommitted = true }, "r2 r5 r6"},
		"one batch at a time":      {func(in *FetchInput) { in.MaxBytes = 1 }, "r2"},
		"after the last record":    {func(in *FetchInput) { in.Partitions[0].FetchOffset = 14 }, "-8"},
		"a tool that reads logs":   {func(in *FetchInput) { in.Client.Unlisted = true }, "-0 -1 r2 -3 -4 r5 r6 -7 -8"},
		"a comparison of replicas": {func(in *FetchInput) { in.ReplicaID = -2 }, "-0 -1 r2 -3 -4 r5 r6 -7 -8"},
		"a minimum that only the empty batches would fill": {func(in *FetchInput) {
			in.MaxWaitMs = 1 << 30
			in.MinBytes = 400
			in.MaxBytes = 400
		}, "r2"},
	} {
		in := consumerFetch(0, fetchPart(compactedPartition, 0))
		c.change(in)
		if got, _ := r.fetchedBatches(in); strings.Join(got, " ") != c.want {
			t.Errorf("%s gets %v, want %s", name, got, c.want)
		}
	}
}

// However a log is split into segments and responses, a consumer gets every record once and reaches the end. The only
// empty batch that it gets is the last one of the log.
func TestAConsumerPassesAllEmptyBatches(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		layout := rapid.StringMatching(`(r|-|-{5}){1,12}`).Draw(rt, "layout")
		segmentBytes := rapid.SampledFrom([]int{130, 400, 1 << 20}).Draw(rt, "segmentBytes")
		if segmentBytes > probeBytes && rapid.Bool().Draw(rt, "long run") {
			layout = strings.Repeat("-", probeBytes/record.HeaderSize+2) + layout
		}
		r := rigWithEmptyBatches(t, layout, segmentBytes)
		defer r.stop(false)
		var want, got []string
		for i, kind := range layout {
			if kind == 'r' || i == len(layout)-1 {
				want = append(want, fmt.Sprintf("%c%d", kind, i))
			}
		}
		for offset := int64(0); offset < 2*int64(len(layout)); {
			in := consumerFetch(0, fetchPart(compactedPartition, offset))
			in.MaxBytes = rapid.Int32Range(1, 1000).Draw(rt, "maxBytes")
			batches, next := r.fetchedBatches(in)
			if next <= offset {
				rt.Fatalf("the fetch at offset %d does not move the consumer", offset)
			}
			got = append(got, batches...)
			offset = next
		}
		if !slices.Equal(got, want) {
			rt.Fatalf("the consumer got %v, want %v", got, want)
		}
	})
}
