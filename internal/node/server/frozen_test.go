package server

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/errfs"
	"github.com/tidemark-io/tidemark/internal/testkit"
)

// TestAFrozenDiskLeavesMemoryForTheOther: the requests for a disk whose writes hang would take all memory twice over.
func TestAFrozenDiskLeavesMemoryForTheOther(t *testing.T) {
	t.Parallel() // it waits until the disk counts as stuck
	const writers, inShare = 8, 2
	var frozen atomic.Bool
	thaw := make(chan struct{})
	fsys := errfs.Wrap(vfs.OS(), errfs.Hooks{Before: func(op errfs.Op) *errfs.Fault {
		if frozen.Load() && op.Kind == errfs.Write && strings.Contains(op.Path, "/frozen-0/") {
			<-thaw
		}
		return nil
	}})
	n := startNodeOn(t, fsys, t.TempDir()+","+t.TempDir(), "queued.max.request.bytes=4194304", "socket.request.max.bytes=1048576")
	defer n.end(t)
	defer close(thaw)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	clientOf := func(topic string) *kgo.Client {
		return singly(t, n, topic, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProduceRequestTimeout(testkit.Patience))
	}
	write := func(cl *kgo.Client) error {
		return cl.ProduceSync(ctx, kgo.SliceRecord(make([]byte, 600_000))).FirstErr()
	}
	for _, topic := range []string{"frozen", "healthy"} { // each goes to the directory with the fewest logs
		cl := clientOf(topic)
		if _, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 1, nil, topic); err != nil {
			t.Fatal(err)
		}
		testkit.Await(t, "a first record", func(context.Context) error { return write(cl) })
	}

	frozen.Store(true)
	results := make(chan error, writers)
	for range writers {
		cl := clientOf("frozen")
		go func() { results <- write(cl) }()
	}
	for range writers - inShare {
		select {
		case err := <-results:
			if !errors.Is(err, kerr.KafkaStorageError) {
				t.Fatalf("a request beyond the share: %v", err)
			}
		case <-ctx.Done():
			t.Fatal("the requests beyond the share are not refused")
		}
	}
	if err := write(clientOf("healthy")); err != nil {
		t.Errorf("the healthy disk: %v", err)
	}
}
