package suite

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/bench/internal/load"
	"github.com/tidemark-io/tidemark/bench/internal/peer"
	"github.com/tidemark-io/tidemark/bench/internal/report"
)

const (
	evenRate = 200 // events per second
	evenTime = 10 * time.Second
)

// evenFlow measures the CPU of three nodes under a light load, in which nearly every event is a request of its own.
func (r *Run) evenFlow() error {
	r.down()
	defer r.down()
	topic := replicatedTopic(r.topic(), 48)
	clusters := map[string]peer.Cluster{}
	started := r.onEach(report.EvenFlow, r.brokers, func(p peer.Peer) error {
		c, err := r.startCluster(p)
		if err != nil {
			return err
		}
		clusters[p.Name()] = c
		if err := (&site{Cluster: c}).create(topic); err != nil {
			return err
		}
		return r.untilWarm(p, jvmWarmTime, func() (float64, error) {
			cores, _, err := flowEvenly(c, topic, 5*evenRate, warmTurn(p))
			return 1 / cores, err
		})
	})
	r.inTurn(report.EvenFlow, started, func(p peer.Peer) error {
		c := clusters[p.Name()]
		defer r.profileFor(c[0], report.EvenFlow, r.length(evenTime))()
		cores, compilerCores, err := flowEvenly(c, topic, evenRate, r.length(evenTime))
		if err == nil {
			f := figures{r, report.EvenFlow, report.EvenLoad, p.Name()}
			f.cost(report.ProductionCPU, "cores", cores)
			f.cost("JIT compilers, not counted", "cores", compilerCores)
		}
		return err
	})
	return nil
}

// flowEvenly runs a producer and a consumer, and returns how many cores the nodes used. Their just-in-time compilers are
// counted separately: under so light a load they stay busy for many minutes, which a long-running broker has behind it.
func flowEvenly(c peer.Cluster, t load.Topic, perSecond float64, long time.Duration) (cores, compilerCores float64, err error) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics(t.Name), kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()))
	if err != nil {
		return 0, 0, err
	}
	defer consumer.Close()
	stream, err := load.StartStream(load.StreamOptions{Addrs: c.Addrs(), Topic: t.Name, Partitions: t.Partitions, RecordBytes: 340, PerSecond: perSecond})
	if err != nil {
		return 0, 0, err
	}
	defer stream.Close()
	ctx, cancel := context.WithTimeout(context.Background(), long+time.Minute)
	defer cancel()
	begin := time.Now()
	before, errBefore := c.CPUSeconds()
	compiledBefore, errCompiledBefore := c.CompilerSeconds()
	for got := 0; float64(got) < perSecond*long.Seconds(); {
		fetches := consumer.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, 0, fmt.Errorf("after %d events: %w", got, err)
		}
		got += fetches.NumRecords()
	}
	after, errAfter := c.CPUSeconds()
	compiledAfter, errCompiledAfter := c.CompilerSeconds()
	seconds, compiled := time.Since(begin).Seconds(), compiledAfter-compiledBefore
	return (after - before - compiled) / seconds, compiled / seconds, errors.Join(errBefore, errAfter, errCompiledBefore, errCompiledAfter)
}
