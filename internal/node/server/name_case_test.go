package server

import (
	"errors"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/node/storage/vfs"
	"github.com/tidemark-io/tidemark/internal/node/storage/vfs/foldfs"
)

func TestANameInAnotherCaseIsRefusedOnlyOnACaseInsensitiveDisk(t *testing.T) {
	t.Parallel()
	for ignoresCase, disk := range map[bool]vfs.FS{false: vfs.NewMem(), true: foldfs.Wrap(vfs.NewMem())} {
		n := startNodeOn(t, disk, "/d")
		cl, err := kgo.NewClient(kgo.SeedBrokers(n.out.find(t, `clients +(\S+)`)))
		if err != nil {
			t.Fatal(err)
		}
		// refusals creates topics in one request.
		refusals := func(names ...string) (count int) {
			created, err := kadm.NewClient(cl).CreateTopics(t.Context(), 1, 1, nil, names...)
			if err != nil {
				t.Fatal(err)
			}
			for _, topic := range created {
				if errors.Is(topic.Err, kerr.InvalidTopicException) && strings.Contains(topic.ErrMessage, "case-insensitive") {
					count++
				} else if topic.Err != nil {
					t.Errorf("%s: %v", topic.Topic, topic.Err)
				}
			}
			return count
		}
		refusals("orders")
		for _, names := range [][]string{{"Orders"}, {"clicks", "CLICKS"}, {"__Consumer_Offsets"}} {
			if got := refusals(names...); (got == 1) != ignoresCase || got > 1 {
				t.Errorf("the disk ignores case: %v, and %d of %v are refused", ignoresCase, got, names)
			}
		}
		cl.Close()
		n.end(t)
	}
}
