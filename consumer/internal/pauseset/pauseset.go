package pauseset

import "github.com/tidemark-io/tidemark/internal/protocol/types"

// Load is how much of the bounds is used.
type Load struct {
	Records int
	Bytes   int64
	Window  int // delivered records from the first unfinished one on
}

// Limits are the bounds of one partition or of all together. 0 means no bound.
type Limits struct {
	Records int
	Bytes   int64
	Window  int
}

// Share returns the part of a common bound that each of n partitions may always use. The
// shares add up to half of the bound. The other half is for partitions that need more.
func (l Limits) Share(n int) Limits {
	n = max(n, 1)
	return Limits{Records: max(l.Records/2/n, 1), Bytes: max(l.Bytes/2/int64(n), 1)}
}

// Reasons of a pause.
const (
	Records = "records"
	Bytes   = "bytes"
	Window  = "window"
)

// Reason returns which bound stops fetching, or "". now is the reason of the present
// pause. A pause ends when a quarter of its own bound is free. The other bounds count
// only when they are reached.
func (l Limits) Reason(load Load, now string) string {
	switch {
	case full(int64(load.Records), int64(l.Records), now == Records):
		return Records
	case full(load.Bytes, l.Bytes, now == Bytes):
		return Bytes
	case full(int64(load.Window), int64(l.Window), now == Window):
		return Window
	}
	return ""
}

func full(load, limit int64, held bool) bool {
	if held {
		limit -= limit / 4
	}
	return limit > 0 && load >= limit
}

// Diff compares the wanted set with the partitions that the client has paused. It returns
// which to pause and which to resume. It also resumes partitions that are not in wanted.
func Diff(wanted map[types.TopicPartition]string, actual map[string][]int32) (pause, resume map[string][]int32) {
	have := map[types.TopicPartition]bool{}
	for topic, partitions := range actual {
		for _, p := range partitions {
			tp := types.TopicPartition{Topic: topic, Partition: p}
			have[tp] = true
			if wanted[tp] == "" {
				resume = add(resume, tp)
			}
		}
	}
	for tp, reason := range wanted {
		if reason != "" && !have[tp] {
			pause = add(pause, tp)
		}
	}
	return pause, resume
}

func add(m map[string][]int32, tp types.TopicPartition) map[string][]int32 {
	if m == nil {
		m = map[string][]int32{}
	}
	m[tp.Topic] = append(m[tp.Topic], tp.Partition)
	return m
}
