package offsets

import (
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tidemark-io/tidemark/internal/testkit"
)

const keys = 1000

var loaded = regexp.MustCompile(`coordinator shard loaded.* took=(\S+)`)

// BenchmarkCommits commits all keys in each round. Then it restarts the broker at once,
// without giving the cleaner time to catch up.
func BenchmarkCommits(b *testing.B) {
	s := testkit.StartServer(b, "", "--set", "offsets.topic.num.partitions=1")
	adm, err := kadm.NewOptClient(kgo.SeedBrokers(s.Bootstrap()))
	if err != nil {
		b.Fatal(err)
	}
	defer adm.Close()
	if _, err := adm.CreateTopic(b.Context(), keys, 1, nil, "orders"); err != nil {
		b.Fatal(err)
	}
	s.Restart() // a broker is ready when it has made all its partitions
	var at int64
	for b.Loop() {
		at++
		offsets := kadm.Offsets{}
		for p := range int32(keys) {
			offsets.AddOffset("orders", p, at, -1)
		}
		if err := adm.CommitAllOffsets(b.Context(), "billing", offsets); err != nil {
			b.Fatal(err)
		}
	}
	dirs, err := adm.DescribeBrokerLogDirs(b.Context(), 1, kadm.TopicsSet{"__consumer_offsets": {0: {}}})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(float64(dirs.Size())/1e6, "MB")

	s.Restart()
	got, err := adm.FetchOffsets(b.Context(), "billing")
	if last, _ := got.Lookup("orders", keys-1); err != nil || last.At != at {
		b.Fatalf("after the restart the offset is %d, want %d: %v", last.At, at, err)
	}
	s.Stop() // so that its log is complete
	loads := loaded.FindAllStringSubmatch(s.Log(), -1)
	if len(loads) == 0 {
		b.Fatalf("the server did not say how long it loaded:\n%s", s.Log())
	}
	took, err := time.ParseDuration(loads[len(loads)-1][1])
	if err != nil {
		b.Fatal(err)
	}
	b.ReportMetric(took.Seconds()*1e3, "load-ms")
}
