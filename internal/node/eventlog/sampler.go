package eventlog

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tidemark-io/tidemark/internal/extension/history/store"
	"github.com/tidemark-io/tidemark/internal/extension/series"
	"github.com/tidemark-io/tidemark/internal/node/metadata/image"
	"github.com/tidemark-io/tidemark/internal/node/replica"
	"github.com/tidemark-io/tidemark/internal/wait"
)

// patience is how long a round waits for the shards, and then for the leaders.
const patience = 2 * time.Second

// Replicas is what a Sampler needs of replica.Manager.
type Replicas interface {
	Ends() []series.Sample
	ListOffsets(*replica.ListOffsetsInput) []replica.ListOffsetsResult
}

// Sampler feeds a monitor.
type Sampler struct {
	NodeID   int32
	Monitor  *store.Monitor
	Replicas Replicas
	// Groups is groupservice.Progress.Samples.
	Groups func(ctx context.Context, nowMs int64, all bool) (samples []series.Sample, complete bool)
	// GroupIsGone is groupservice.Progress.IsGone.
	GroupIsGone func(ctx context.Context, group string) bool
	Image       func() *image.Image
	Send        func(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error)

	expected expectations
	// incomplete counts the last rounds that have lacked active groups.
	incomplete int
	// settled counts the rounds of KeepLosses.
	settled int
}

// Begin takes the first sample of the replicas. Call it before clients are served.
func (s *Sampler) Begin() { s.Monitor.Round(time.Now().UnixMilli(), s.Replicas.Ends()) }

// Run samples until ctx ends.
func (s *Sampler) Run(ctx context.Context) {
	defer s.Monitor.End()
	intervalMs := int64(store.IntervalMs)
	var lastMs int64
	for wait.Sleep(ctx, untilNext(intervalMs)) == nil {
		nowMs := wholeSecondMs()
		all := nowMs/store.AllEveryMs != lastMs/store.AllEveryMs
		lastMs = nowMs
		topics := s.Replicas.Ends()
		groups := s.sampleGroups(ctx, nowMs, all)
		if ctx.Err() != nil {
			break
		}
		intervalMs = s.Monitor.Round(nowMs, append(topics, groups...))
		s.followExpectations(ctx)
		if !s.coarsen(ctx, nowMs) {
			return
		}
	}
	// What has come in since the last round would be counted by nobody.
	if nowMs := time.Now().UnixMilli(); nowMs > lastMs {
		s.Monitor.Round(nowMs, s.Replicas.Ends())
	}
}

// All brokers sample at the same whole seconds, so that their counts of a topic cover the same times.
func wholeSecondMs() int64 { return time.Now().Unix() * 1000 }

func untilNext(intervalMs int64) time.Duration {
	const marginMs = 20 // the wall clock may be slower than the timer
	return time.Duration(intervalMs-time.Now().UnixMilli()%intervalMs+marginMs) * time.Millisecond
}

// sampleGroups reads the commits before the ends, so that none is above its end.
func (s *Sampler) sampleGroups(ctx context.Context, nowMs int64, all bool) []series.Sample {
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	samples, complete := s.Groups(limited, nowMs, all)
	if s.incomplete++; complete {
		s.incomplete = 0
	} else if s.incomplete > 1 { // the commits wait for one more round
		s.Monitor.Losses.Overloaded(nowMs)
	}
	s.addEnds(ctx, samples)
	return samples
}

// coarsen does not let a disk that hangs hold up a stop.
func (s *Sampler) coarsen(ctx context.Context, nowMs int64) (ended bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.Monitor.Coarsen(nowMs)
	}()
	select {
	case <-done:
		return true
	case <-ctx.Done():
		return false
	}
}
