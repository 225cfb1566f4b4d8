package cli

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

func TestABadValueStopsOnlyTheCommandsThatUseIt(t *testing.T) {
	c, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	const produce, consume = "produce orders", "consume orders -e"
	at := "bootstrap.servers=" + c.ListenAddrs()[0]
	for _, bad := range []struct{ setting, stops, spares, message string }{
		{"compression.type=producer", produce, consume, "must be one of none, gzip"},
		{"compression.codec=inherit", produce, produce + " --compression none", "must be one of none, gzip"},
		{"acks=2", produce, consume, "must be one of all, -1, 1, 0"},
		{"linger.ms=5ms", produce, consume, "without a unit"},
		{"enable.idempotence=yes", produce, consume, "must be one of true, false"},
		{"isolation.level=committed", consume, produce, "must be one of read_uncommitted"},
		{"fetch.min.bytes=1k", consume, produce, "without a unit"},
	} {
		v := visit(t, at, bad.setting)
		v.wants(1, bad.stops, bad.setting, bad.message)
		v.wants(0, bad.spares)
	}
}
