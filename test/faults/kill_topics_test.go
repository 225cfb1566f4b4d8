package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

// topicBook records what the server answered about topics: created, deleted, or no
// answer.
type topicBook struct {
	mu    sync.Mutex
	state map[string]string // "made" or "gone"; no entry if there was no answer
}

func (b *topicBook) set(topic, state string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state[topic] = state
}

func (b *topicBook) told() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.state)
}

// churn creates topics, writes a record to each, and deletes every second one.
func (b *topicBook) churn(ctx context.Context, bootstrap string, worker int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.RetryTimeout(time.Minute), kgo.AlwaysRetryEOF())
	if err != nil {
		return err
	}
	defer cl.Close()
	ad := kadm.NewClient(cl)
	for n := 0; ctx.Err() == nil; n++ {
		topic := fmt.Sprintf("churn-%d-%d", worker, n)
		r, err := ad.CreateTopic(ctx, 2, 1, nil, topic)
		if err != nil || (r.Err != nil && !errors.Is(r.Err, kerr.TopicAlreadyExists)) {
			continue // no answer, so either is possible
		}
		if n%2 == 1 {
			b.set(topic, "made")
			continue
		}
		if r, err := ad.DeleteTopic(ctx, topic); err == nil && (r.Err == nil || errors.Is(r.Err, kerr.UnknownTopicOrPartition)) {
			b.set(topic, "gone")
		}
	}
	return nil
}

// listTopics uses a new client each time, because a client caches metadata for seconds.
func listTopics(t *testing.T, bootstrap string) kadm.TopicDetails {
	t.Helper()
	ad, ctx := admin(t, bootstrap)
	defer ad.Close()
	listed, err := ad.ListTopics(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return listed
}

// checkTopics compares the answers with the topics that a restarted server has.
func checkTopics(t *testing.T, bootstrap string, told map[string]string) {
	t.Helper()
	listed := listTopics(t, bootstrap)
	for topic, state := range told {
		switch d, ok := listed[topic]; {
		case state == "made" && (!ok || d.Err != nil || len(d.Partitions) != 2):
			t.Errorf("%s was made, the server has %+v", topic, d)
		case state == "gone" && ok && d.Err == nil:
			t.Errorf("%s was deleted and is back", topic)
		}
	}
}

// TestKillWhileTopicsChange kills the server while topics are created and deleted,
// segments roll at nearly every batch, and the metadata log takes snapshots all the time.
// Created topics must stay, deleted ones must not come back, and no acknowledged record
// may be lost. A partition directory whose deletion was interrupted is marked as stray.
func TestKillWhileTopicsChange(t *testing.T) {
	kills := 10
	if testing.Short() {
		kills = 2
	}
	s := testkit.StartServer(t, "", "--set", "metadata.log.max.record.bytes.between.snapshots=2000", "--set", "log.segment.delete.delay.ms=0")
	newTopicWith(t, s.Bootstrap(), "rolls", 2, map[string]string{"segment.ms": "1"})
	l, b := newLedger(), &topicBook{state: map[string]string{}}
	stop := load(t, s.Bootstrap(), "rolls", 2, l)
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for w := range 2 {
		workers.Go(func() {
			if err := b.churn(ctx, s.Bootstrap(), w); err != nil {
				t.Error(err)
			}
		})
	}
	for range kills {
		waitForAcks(t, l, l.count()+100)
		time.Sleep(time.Duration(rand.IntN(200)) * time.Millisecond) // a random moment, not a wait for a condition
		s.Kill()
		before, told := l.count(), b.told() // a later answer may be ahead of the broker's metadata
		s.Start()
		waitForAcks(t, l, before+1)
		checkTopics(t, s.Bootstrap(), told)
	}
	cancel()
	workers.Wait()
	stop()
	newTopic(t, s.Bootstrap(), "churn-last", 2) // when the broker has it, it has all earlier changes
	checkTopics(t, s.Bootstrap(), b.told())
	l.check(t, readAll(t, s.Bootstrap(), "rolls", 2))
	var want []string
	for topic := range listTopics(t, s.Bootstrap()) {
		want = append(want, filepath.Join(s.Dir, topic+"-0"), filepath.Join(s.Dir, topic+"-1"))
	}
	slices.Sort(want)
	testkit.Until(t, "directories are those of the topics that there are", func() bool {
		got, _ := filepath.Glob(filepath.Join(s.Dir, "[cr]*-*"))
		got = slices.DeleteFunc(got, func(dir string) bool {
			return strings.HasSuffix(dir, "-checkpoint") || strings.HasSuffix(dir, "-stray") // the topic was deleted, but the kill came before its directory was
		})
		slices.Sort(got)
		return slices.Equal(got, want)
	})
	kept, _ := filepath.Glob(filepath.Join(s.Dir, "churn-*-stray"))
	if len(kept) > 0 && !strings.Contains(s.Log(), "the directory is renamed") {
		t.Errorf("nobody says that %v are kept", kept)
	}
	snaps, _ := filepath.Glob(filepath.Join(s.Dir, "__cluster_metadata-0", "*.checkpoint"))
	segments, _ := filepath.Glob(filepath.Join(s.Dir, "rolls-*", "*.log"))
	b.mu.Lock()
	t.Logf("%v, %d topics told about, %d snapshots and %d segments at the end", l, len(b.state), len(snaps), len(segments))
	b.mu.Unlock()
	s.Stop()
}
