package access

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/tidemark-io/tidemark/internal/acl"
	"github.com/tidemark-io/tidemark/internal/ops/cluster"
)

// The fake stores any text as a host, as Apache Kafka 4.3 does.
func TestANetworkIsAddedOnlyWhereItMatchesSomebody(t *testing.T) {
	for _, c := range []struct {
		versions *kversion.Versions
		host     string
		want     error
	}{
		{kversion.V4_3_0(), "10.0.0.0/8", kerr.UnsupportedVersion},
		{kversion.V4_3_0(), "10.0.0.1", nil},
		{kversion.V4_4_0(), "10.0.0.0/8", nil},
	} {
		fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.MaxVersions(c.versions))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(fake.Close)
		cl, err := kgo.NewClient(kgo.SeedBrokers(fake.ListenAddrs()...))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Close)
		r := cluster.New(cl, time.Minute)
		deny := acl.Entry{Type: acl.Topic, Name: "t", Pattern: acl.Literal, Principal: "User:a", Host: c.host, Operation: acl.Read, Permission: acl.Deny}
		if _, err := Apply(t.Context(), r, Change{Add: []acl.Entry{deny}}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.host, err, c.want)
		}
		if stored, err := ReadACLs(t.Context(), r); err != nil || (len(stored) == 1) != (c.want == nil) {
			t.Errorf("%s: the cluster has %v, %v", c.host, stored, err)
		}
	}
}
