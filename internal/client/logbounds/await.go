package logbounds

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// electionPause is the pause before a reading that has met an election is repeated.
	electionPause = 200 * time.Millisecond
	// silentLeaderPause is how long a reading may take before another one starts beside it. A leader whose machine has
	// gone silent never answers, and only a new reading finds its successor.
	silentLeaderPause = 2 * time.Second
)

// reading is the result of Read.
type reading struct {
	bounds *Bounds
	err    error
}

// Await is like Read, but waits until the partitions have leaders that answer. If only is not empty, it waits for the
// partitions with those numbers alone. When ctx ends, which it must, Await returns the last reading with its errors.
func Await(ctx context.Context, cl Client, topics []string, only ...int32) (*Bounds, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	readings := make(chan reading)
	var last *reading
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			next.Reset(silentLeaderPause)
			go readInto(ctx, freshMetadata{cl}, topics, readings)
		case r := <-readings:
			if !r.awaitsLeader(only) {
				return r.bounds, r.err
			}
			last = &r
			next.Reset(electionPause)
		case <-ctx.Done():
			if last == nil {
				return &Bounds{}, ctx.Err()
			}
			return last.bounds, last.err
		}
	}
}

// readInto sends a reading unless ctx has ended, because its errors would then hide the cause.
func readInto(ctx context.Context, cl Client, topics []string, readings chan<- reading) {
	bounds, err := Read(ctx, cl, topics...)
	if ctx.Err() != nil {
		return
	}
	select {
	case readings <- reading{bounds, err}:
	case <-ctx.Done():
	}
}

func (r reading) awaitsLeader(only []int32) bool {
	for name, topic := range r.bounds.Topics {
		if LeaderMissing(topic.Err) {
			return true
		}
		for _, partition := range topic.Partitions {
			_, start := r.bounds.Find(r.bounds.LogStart, name, partition)
			_, end := r.bounds.Find(r.bounds.HighWatermark, name, partition)
			_, stable := r.bounds.Find(r.bounds.LastStable, name, partition)
			wanted := len(only) == 0 || slices.Contains(only, partition)
			if wanted && LeaderMissing(cmp.Or(start, end, stable)) {
				return true
			}
		}
	}
	return LeaderMissing(r.err)
}

// leaderErrors are the errors of a partition that has no leader, or whose leader is just leaving or arriving.
var leaderErrors = []error{
	kerr.LeaderNotAvailable, kerr.NotLeaderForPartition, kerr.OffsetNotAvailable, kerr.FencedLeaderEpoch,
	kerr.UnknownLeaderEpoch, kerr.ReplicaNotAvailable, kerr.BrokerNotAvailable, io.EOF, io.ErrUnexpectedEOF,
}

// LeaderMissing reports whether an election may end an error. A broker that cannot be reached may have just died.
func LeaderMissing(err error) bool {
	_, unreachable := errors.AsType[*net.OpError](err)
	return unreachable || slices.ContainsFunc(leaderErrors, func(e error) bool { return errors.Is(err, e) })
}

// freshMetadata is a client that does not answer from its cache of metadata.
type freshMetadata struct{ Client }

func (f freshMetadata) RequestCachedMetadata(ctx context.Context, req *kmsg.MetadataRequest, _ time.Duration) (*kmsg.MetadataResponse, error) {
	return f.Client.RequestCachedMetadata(ctx, req, time.Nanosecond) // 0 would mean the client's default
}
