package bigcluster

import (
	"flag"
	"testing"
)

var (
	brokers    = flag.Int("brokers", 6, "of the cluster, for a profile")
	partitions = flag.Int("partitions", 3000, "of the cluster, for a profile")
)

// Each broker has more replicas than one slice of a fencing takes. Silence checks the result.
func TestSilentBrokersLeaveAllISRs(t *testing.T) {
	c, err := Start(t.TempDir(), *brokers, *partitions)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	t.Logf("a new controller takes %v", c.TakeOver())
	f, err := c.Silence(c.Rack())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%+v", f)
}
